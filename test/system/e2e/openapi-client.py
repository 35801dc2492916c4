"""Uses the client that openapi-python-client generates from idl/openapi.yaml."""

import sys
from io import BytesIO

from generated import Client, models
from generated.api.default import get, list_, lock, log, put, renew_lock, transact, undo, unlock
from generated.types import File

client = Client(base_url=sys.argv[1], httpx_args={"trust_env": False})
key = "cfg/é ?"
value = bytes(range(256))

written = put.sync(key, client=client, body=File(BytesIO(value)), if_none_match="*")
assert get.sync(key, client=client).payload.read() == value
assert get.sync("missing", client=client).code == "NOT_FOUND"

transaction = models.TransactBody(
    if_=[models.Condition(key=key, revision=written.revision)],
    then=[
        models.Operation(op=models.OperationOp.PUT, key="a", value="1"),
        models.Operation(op=models.OperationOp.ADD, key="a"),
        models.Operation(op=models.OperationOp.GET, key="a"),
    ],
)
assert transact.sync(client=client, body=transaction).results[2].pair.value == "2"
pair, level = list_.sync(client=client, separator="/").entries
assert (pair.key, level.level) == ("a", "cfg/")

held = lock.sync("jobs", client=client, body=models.LockBody(ttl_ms=600_000))
assert lock.sync("jobs", client=client, body=models.LockBody()).code == "CONFLICT"
assert renew_lock.sync(held.place, client=client).held
assert unlock.sync(held.place, client=client).revision > held.ticket

[entry] = log.sync(client=client, key="a", since="1h").entries
assert entry.author is None
assert get.sync(key, client=client, revision=entry.time).payload.read() == value
assert undo.sync(client=client, revision=entry.revision).deleted[0].key == "a"
