"""Keeps a put with `keep_lease` from creating its key, which KV_OP_PUT_KEEP_LEASE alone would do (rule 6.13)."""

from .. import check
from .._errors import ConflictError, conflict
from ..gen import kv
from .engine import Operation
from .transactions import Branch, transact


async def transact_requiring_kept_keys(operation: Operation, *branches: Branch) -> kv.KvTxnOk:
    """Like `transact`, but raises ConflictError if the selected branch would keep the lease of a missing key."""
    sent: list[Branch] = []
    # For each branch that is sent, the index of the caller's branch, or None for a fallback.
    origins: list[int | None] = []
    for origin, branch in enumerate(branches):
        added = _existence_checks_for(branch)
        sent.append(Branch(when=[*branch.when, *added], then=branch.then))
        origins.append(origin)
        if added and origin < len(branches) - 1:
            # The fallback runs if only a key is missing, so that no later branch runs instead.
            sent.append(Branch(when=branch.when))
            origins.append(None)
    try:
        done = await transact(operation, *sent)
    except ConflictError as error:
        error.failed = [index for index, at in zip(error.failed, origins, strict=True) if at is not None]
        if error.failed[-1] >= len(branches[-1].when):
            raise conflict(0) from None
        raise
    if (ran := origins[done.branch]) is None:
        raise conflict(0)
    done.branch = ran
    return done


def _existence_checks_for(branch: Branch) -> list[kv.KvCheck]:
    """Returns a check for each key whose lease the branch keeps, unless the branch already ensures that it exists."""
    existing = {bytes(one.key) for one in branch.when if _implies_existence(one)}
    added: list[kv.KvCheck] = []
    for step in branch.then:
        keeps_lease = step.kind == kv.KvOpKind.KV_OP_PUT_KEEP_LEASE
        if keeps_lease and bytes(step.key) not in existing:
            added.append(check.exists(step.key))
        if keeps_lease or step.kind == kv.KvOpKind.KV_OP_PUT:
            existing.add(bytes(step.key))
    return added


def _implies_existence(one: kv.KvCheck) -> bool:
    if one.field == kv.KvField.KV_KEY_LEASE:
        return one.relation == kv.KvRelation.KV_EQUAL and len(one.value) > 0
    relation = kv.KvRelation.KV_NOT_EQUAL if one.number == 0 else kv.KvRelation.KV_EQUAL
    return one.field == kv.KvField.KV_MOD_REVISION and one.relation == relation
