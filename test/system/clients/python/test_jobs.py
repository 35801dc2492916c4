"""The cases of caches, registrations, leaders, updates and namespaces that the shared scenarios do not cover."""

import asyncio
import queue
import unittest
from typing import Any
from unittest import mock

from support import ADDRESS, LONG, eventually, succeeds_in_child

import sundial
from sundial import Branch, Span, check, codec, op
from sundial._blocking import run
from sundial._core import leases, outages, reads
from sundial._core.engine import Operation
from sundial._errors import refused
from sundial._recipes import registration, update
from sundial._recipes.key_expiry import KeyExpiry
from sundial.gen import kv


class WithClient(unittest.TestCase):
    def setUp(self) -> None:
        self.kv = self.client()

    def client(self, address: str = ADDRESS, *, discover_members: bool = False) -> sundial.Client:
        client = sundial.Client([address], timeout=60, try_timeout=60, discover_members=discover_members)
        self.addCleanup(client.close)
        return client


class Caches(WithClient):
    def test_changing_a_result_does_not_change_the_cache(self) -> None:
        lists = self.kv.namespace("lists/", codec.json())
        lists.put("a", [1])
        with lists.cache() as cache:
            cache.entries()[0].value.append(2)
            self.assertEqual(cache.entries()[0].value, [1])
        self.assertRaises(sundial.ClosedError, cache.entries)

    def test_a_slow_consumer_receives_merged_changes(self) -> None:
        slow = self.kv.namespace("slow/")
        slow.put("0", b"")
        cache = slow.cache()
        changes = cache.changes()
        self.assertEqual(next(changes).updated, cache.entries())
        for index in range(30):
            last = slow.txn(Branch(then=[op.delete(str(index)), op.put(str(index + 1), "")])).revision
        cache.wait_for(last)
        merged = [next(changes) for _ in range(16)][-1]
        self.assertEqual((merged.revision, merged.deleted, merged.updated), (last, [b"15"], [cache.get("30")]))

    def test_a_late_response_does_not_take_the_cache_backwards(self) -> None:
        late = self.kv.namespace("late/")
        created = late.put("k", b"")
        response = kv.KvWatchOk(
            [kv.KvEvent(kv.KvEventKind.KV_EVENT_PUT, next(self.kv.scan(Span.key("late/k"))), None)], created + 1
        )
        late.delete("k")
        cache = late.cache()

        async def deliver() -> None:
            with mock.patch("sundial._recipes.cache.poll", return_value=(kv.KvHeader(1, 1, 1, created), response)):
                await cache._feed._poll(Operation(cache._feed.engine, "wait"), 0)

        run(deliver())
        self.assertEqual(cache.entries(), [])
        self.assertGreater(cache.revision, created)

    def test_a_wait_can_time_out(self) -> None:
        cache = self.kv.cache(Span.key("quiet"))
        self.assertRaises(sundial.WaitTimeoutError, cache.wait_for, 2**40, timeout=0.01)
        changes = cache.changes(timeout=0.01)
        next(changes)
        self.assertRaises(sundial.WaitTimeoutError, next, changes)

    def test_a_forked_child_does_not_read_a_frozen_copy(self) -> None:
        cache = self.kv.cache(Span.key("quiet"))

        def follow() -> None:
            self.kv.put("quiet", "before the first read")
            self.assertEqual([pair.value for pair in cache.entries()], [b"before the first read"])
            changes = cache.changes(timeout=60)
            next(changes)
            self.kv.delete("quiet")
            self.assertEqual(next(changes).deleted, [b"quiet"])

        def close() -> None:
            cache.close()
            self.assertRaises(sundial.ClosedError, cache.get, "quiet")

        self.assertTrue(succeeds_in_child(follow))
        self.assertTrue(succeeds_in_child(close))
        cache.wait_for(self.kv.put("quiet", "parent"), timeout=60)


class Registrations(WithClient):
    def test_a_lease_that_expires_before_the_put_is_replaced(self) -> None:
        with mock.patch.object(leases, "grant", side_effect=[b"12345678", self.kv.lease(LONG).id]):
            self.kv.register("raced", "", ttl=LONG)
        self.assertTrue(next(self.kv.entries(Span.key("raced"))).expires)

    def test_an_election_that_restarts_the_ttl_of_a_predecessor_extends_the_wait(self) -> None:
        self.kv.put("elected", "predecessor")
        expiries = [KeyExpiry(2000, term=1), KeyExpiry(3000, term=2), KeyExpiry(1000, term=2), KeyExpiry(900, term=2)]
        with (
            mock.patch.object(registration, "read_expiry", side_effect=expiries) as read_expiry,
            mock.patch.object(registration, "_EXPIRY_MARGIN", -2),
        ):
            self.assertRaises(sundial.TakenError, self.kv.register, "elected", "me", ttl=2)
        self.assertEqual(read_expiry.call_count, len(expiries))

    def test_renewals_continue_after_full_disks_have_refused_them(self) -> None:
        losses: list[sundial.Error] = []
        with mock.patch.object(leases, "renew", side_effect=refused(kv.KvStatus.KV_NO_SPACE, "full")) as renew:
            me = self.kv.register("full", "", ttl=2, on_loss=losses.append)
            eventually(lambda: renew.call_count > 1)
        eventually(lambda: me.is_registered)
        self.assertNotIn("NO_SPACE", [loss.code for loss in losses])

    def test_a_failed_put_leaves_no_lease(self) -> None:
        lease = self.kv.lease(LONG).id
        with mock.patch.object(leases, "grant", return_value=lease):
            self.assertRaises(sundial.LimitError, self.kv.register, "huge", bytes(2 << 20), ttl=LONG)
        with self.assertRaises(sundial.LostError):
            eventually(lambda: self.kv.keep_lease(lease).detach())

    def test_a_permanent_error_is_reported_to_a_callback_that_can_use_the_client(self) -> None:
        reports = queue.Queue[object]()
        me = self.kv.register(
            "ended", "", ttl=LONG, on_loss=lambda error: reports.put((error.code, self.kv.get("ended")))
        )
        with mock.patch.object(leases, "grant", side_effect=sundial.OtherClusterError):
            self.kv.delete("ended")
            self.assertEqual([reports.get(timeout=60) for _ in range(2)], [("GONE", None), ("OTHER_CLUSTER", None)])
        self.assertFalse(me.is_registered)

    def test_a_registration_renews_its_lease(self) -> None:
        with mock.patch.object(leases, "renew", wraps=leases.renew) as renew, self.kv.register("renewed", "", ttl=2):
            eventually(lambda: renew.called)

    def test_a_registration_and_a_cache_end_with_their_event_loop(self) -> None:
        async def main() -> tuple[sundial.aio.Registration[bytes], sundial.aio.Cache[bytes]]:
            client = sundial.aio.Client([ADDRESS], timeout=60)
            return await client.register("loop-ended", "", ttl=LONG), await client.cache(Span.key("quiet"))

        me, cache = asyncio.run(main())
        self.assertFalse(me.is_registered)
        self.assertRaises(sundial.ClosedError, cache.entries)


class JsonValues(WithClient):
    def test_no_number_is_rounded(self) -> None:
        decode = codec.json().decode
        self.assertEqual(
            decode(b"[1798526997123456789,0.10000000000000001,1e300,0.0]"), [1798526997123456789, 0.1, 1e300, 0]
        )
        for data in (b"0.1234567890123456789", b"1e400", b"1e-400"):
            self.assertRaisesRegex(ValueError, "would be rounded", decode, data)

    def test_the_value_of_a_deletion_is_none(self) -> None:
        numbers = self.kv.namespace("deleted-json/", codec.json())
        changes = numbers.watch()
        numbers.put("a", 1)
        numbers.delete("a")
        self.assertEqual([next(changes).value, next(changes).value], [1, None])


class Shutdowns(WithClient):
    def test_a_shutdown_inside_an_update_lets_it_commit(self) -> None:
        client = self.client()

        def work(tx: sundial.Update[bytes]) -> None:
            client.shutdown()
            tx.get("updated-at-shutdown")
            tx.put("updated-at-shutdown", "")

        client.update(work)
        self.assertIsNotNone(self.kv.get("updated-at-shutdown"))
        self.assertRaises(sundial.ClosedError, client.update, work)


class Leaders(WithClient):
    def test_an_inner_loss_or_a_wrapped_outage_starts_another_term(self) -> None:
        wrapped = RuntimeError()
        wrapped.__cause__ = sundial.UnavailableError()
        work = mock.Mock(side_effect=[sundial.LostError(), wrapped, "done"])
        with self.assertLogs("sundial") as logs:
            self.assertEqual(self.kv.lead("locks/inner", lambda _: work(), ttl=LONG), "done")
        self.assertEqual(len(logs.records), 2)

    def test_an_error_inside_an_inner_lock_starts_another_term_only_if_that_lock_was_lost(self) -> None:
        errors = [KeyError(), ValueError()]

        def work(_: sundial.Lock) -> None:
            with self.kv.lock("locks/fence", ttl=LONG) as inner:
                if len(errors) == 2:
                    with sundial.Client([ADDRESS], timeout=60) as other:
                        other.delete(inner.place)
                raise errors.pop(0)

        with self.assertLogs("sundial"):
            self.assertRaises(ValueError, self.kv.lead, "locks/fenced", work, ttl=LONG)

    def test_using_a_released_lock_ends_the_leader(self) -> None:
        def work(lock: sundial.Lock) -> None:
            lock.release()
            lock.check()

        self.assertRaises(sundial.LostError, self.kv.lead, "locks/released", work, ttl=LONG)

    def test_an_outage_and_a_shutdown_are_recognised_in_a_group(self) -> None:
        errors = [sundial.LostError(), sundial.UncertainError()]

        def work(_: sundial.Lock) -> None:
            if len(errors) == 1:
                self.kv.shutdown()
            raise ExceptionGroup("tasks", [errors.pop()])

        with self.assertLogs("sundial") as logs:
            self.kv.lead("locks/grouped", work, ttl=LONG)
        self.assertEqual((errors, len(logs.records)), ([], 1))

    def test_a_shutdown_inside_the_callback_keeps_the_lock_until_it_ends(self) -> None:
        leader = self.client()

        def work(lock: sundial.Lock) -> None:
            leader.shutdown()
            self.assertEqual((lock.held, lock._hold.is_kept), (False, True))
            self.assertIsNotNone(self.kv.get(lock.place))
            leader.put("saved-at-shutdown", "")

        leader.lead("locks/signalled", work, ttl=LONG)
        self.assertIsNotNone(self.kv.get("saved-at-shutdown"))
        self.assertRaises(sundial.ClosedError, leader.get, "k")
        self.assertIn(None, self.kv.holders("locks/signalled", timeout=60))

    def test_an_outage_in_the_callback_starts_another_term(self) -> None:
        work = mock.Mock(side_effect=[sundial.UnavailableError(), "done"])
        self.assertEqual(self.kv.lead("locks/outage", lambda _: work(), ttl=LONG), "done")


class Updates(WithClient):
    def test_a_callback_that_leaves_a_read_behind_writes_nothing(self) -> None:
        tasks = []

        async def work(tx: sundial.aio.Update[bytes]) -> None:
            tx.put("half-a-transfer", "")
            tasks.append(asyncio.create_task(tx.get("other-half")))

        async def main() -> None:
            async with sundial.aio.Client([ADDRESS]) as client:
                with self.assertRaisesRegex(RuntimeError, "ended during a read"):
                    await client.update(work)
                await asyncio.gather(*tasks, return_exceptions=True)

        asyncio.run(main())
        self.assertIsNone(self.kv.get("half-a-transfer"))

    def test_a_lagging_server_causes_another_run_even_if_the_callback_catches_the_error(self) -> None:
        def work(tx: sundial.Update[bytes]) -> object:
            try:
                return tx.get("lagging")
            except sundial.Error:
                return "caught"

        with mock.patch.object(reads, "get", side_effect=[refused(kv.KvStatus.KV_FUTURE_REVISION, ""), (None, 1)]):
            self.assertIsNone(self.kv.update(work))

    def test_a_missing_key_that_came_and_went_is_still_missing(self) -> None:
        def work(tx: sundial.Update[bytes]) -> sundial.Update[bytes]:
            tx.put("came", str(tx.get("came")))
            self.kv.put("came", "")
            self.kv.delete("came")
            return tx

        ended = self.kv.update(work, timeout=60)
        self.assertEqual(next(self.kv.scan(Span.key("came"))).value, b"None")
        self.assertRaises(RuntimeError, ended.put, "came", "")

    def test_endless_conflicts_end_at_the_timeout(self) -> None:
        def work(tx: sundial.Update[bytes]) -> None:
            tx.get("endless")
            tx.put("endless", "0")
            self.kv.add("endless", 1)

        self.assertRaises((sundial.UnavailableError, sundial.UncertainError), self.kv.update, work, timeout=0.1)

    def test_a_long_series_of_conflicts_logs_one_warning(self) -> None:
        def work(tx: sundial.Update[bytes]) -> None:
            tx.put("losing-copy", "")
            pair = tx.get("losing")
            if pair is None or int(pair.value) < 4:
                self.kv.add("losing", 1)

        with mock.patch.multiple(update, _WARNING_DELAY=0, _WARNING_CONFLICTS=2), self.assertLogs("sundial") as logs:
            self.kv.update(work)
        self.assertEqual([record.getMessage()[:29] for record in logs.records], ["an update has had 2 conflicts"])

    def test_an_update_can_read_as_many_keys_as_a_transaction_can_check(self) -> None:
        async def work(tx: sundial.aio.Update[bytes]) -> None:
            await asyncio.gather(*(tx.get(f"wide/{index}") for index in range(kv.KV_OPS_MAX)))
            tx.put("wide", "")

        run(self.kv._client.update(work))
        self.assertIsNotNone(self.kv.get("wide"))


class Namespaces(WithClient):
    def test_ranges_stay_inside_and_returned_keys_can_be_passed_back(self) -> None:
        outside = [b"ns", b"ns/", b"ns0"]
        self.kv.txn(Branch(then=[op.put(key, "") for key in outside]))
        inside = self.kv.namespace("ns/")
        steps = [op.put_numbered("", ""), op.put("dir/a", ""), op.put(b"\xff", ""), op.get_span(Span())]
        done = inside.txn(Branch(when=[check.count_at_most(Span(), 0)], then=steps))
        keys = [pair.key for pair in done.results[-1].pairs]
        self.assertEqual(keys, [b"%016x" % done.results[0].number, b"dir/a", b"\xff"])
        self.assertEqual([entry.key for entry in inside.entries()], keys)
        self.assertEqual([pair.key for pair in next(inside.pages(Span("e"))).pairs], [b"\xff"])
        self.assertEqual(list(inside.keys(separator="/")), [keys[0], b"dir/", b"\xff"])
        self.assertEqual(list(inside.keys(separator="/", limit=1)), keys[:1])
        self.assertRaises(sundial.RefusedError, inside.delete_span, Span.prefix(""))
        self.assertRaises(sundial.RefusedError, inside.txn, Branch(then=[op.delete_span(Span())]))
        self.assertTrue(all(inside.delete(key) for key in keys))
        self.assertEqual(list(self.kv.keys(Span.prefix("ns"))), outside)

    def test_a_holder_has_the_relative_key_of_the_lock(self) -> None:
        tenant = self.kv.namespace("held/", codec.json())
        with tenant.lock("job", ttl=LONG) as lock:
            holder = next(tenant.holders("job"))
            self.assertEqual(holder and holder.key, lock.place)

    def test_a_cache_can_leave_out_locks_and_a_validator_checks_writes(self) -> None:
        numbers = self.kv.namespace("numbers/", codec.json(int))
        with numbers.lock("a", ttl=LONG), numbers.cache(without_locks=True) as cache, numbers.lock("b", ttl=LONG):
            self.assertRaises(ValueError, numbers.put, "bad", "abc")
            cache.wait_for(numbers.put("good", 1))
            self.assertEqual([pair.value for pair in cache.entries()], [1])

    def test_json_rejects_a_value_that_would_be_read_back_differently(self) -> None:
        for value in (99.5, "99"):
            self.assertRaisesRegex(ValueError, "read back as 99", codec.json(int).encode, value)
        for lost in ({1: "a"}, [(1, 2)], float("nan")):
            self.assertRaises(ValueError, codec.json().encode, lost)
        self.assertEqual(codec.json(tuple).encode((1, 2)), b"[1,2]")

    def test_json_reads_only_what_it_can_write(self) -> None:
        half_emoji = rb'"Ann \ud83d"'
        self.assertEqual(codec.json().encode(codec.json().decode(half_emoji)), half_emoji)
        self.assertRaisesRegex(ValueError, "NaN is not valid JSON", codec.json().decode, b"[NaN]")

    def test_concurrent_watches_continue_after_an_undecodable_value(self) -> None:
        outer = self.kv.namespace("outer/", codec.json(int))
        watches = {"inner/k": outer.watch(), "k": outer.namespace("inner/").watch()}
        self.kv.put("outer/inner/k", "[]")
        outer.put("inner/k", 7)
        for key, changes in watches.items():
            self.assertRaisesRegex(sundial.DecodeError, f"'{key}'", getattr, next(changes), "value")
            self.assertEqual(next(changes).value, 7)

    def test_each_codec_and_job_works_in_a_namespace(self) -> None:
        cases: list[tuple[codec.Codec[Any], object]] = [
            (codec.TEXT, "é"),
            (codec.xdr(kv.write_kv_span, kv.read_kv_span), kv.KvSpan(b"a", b"b")),
        ]
        for converter, value in cases:
            coded = self.kv.namespace("coded/", converter)
            with coded.register("a", value, ttl=LONG):
                coded.update(lambda tx: tx.put("b", tx.scan()[0].value))
                self.assertEqual([pair.value for pair in coded.cache().entries()], [value, value])


class LongLivedClients(WithClient):
    def test_a_learned_address_is_dropped_when_it_is_no_member(self) -> None:
        client = self.client(discover_members=True)
        client._client._cluster.learned_addresses = ["unix:removed"]
        client.get("k")
        [keeper] = client._client._keepers.values()
        servers = keeper.engine.servers
        eventually(lambda: all(endpoint.address != "unix:removed" for endpoint in servers.endpoints))
        self.assertEqual(servers.endpoints[0].address, ADDRESS)

    def test_the_warning_for_a_denial_names_the_permission(self) -> None:
        with self.assertLogs("sundial") as logs, mock.patch.object(outages, "_WARNING_DELAY", 0):
            outages.Outages(None).note_failed_round(sundial.DeniedError("denied"))
        self.assertIn("lacked a permission", logs.output[0])

    def test_each_long_outage_logs_one_warning(self) -> None:
        reporter = outages.Outages(None)
        with self.assertLogs("sundial") as logs, mock.patch.object(outages, "time") as clock:
            for failures in ([0, 9], [20, 30, 40], [50, 60]):
                for now in failures:
                    clock.monotonic.return_value = now
                    reporter.note_failed_round(sundial.UnavailableError(now))
                reporter.note_response()
        self.assertEqual([line[-2:] for line in logs.output], ["30", "60"])
