import * as assert from "uvu/assert";
import {
  KV_WATCH_NO_DELETES,
  KV_WATCH_NO_PUTS,
  KV_WATCH_NO_VALUES,
  KV_WATCH_PREVIOUS,
  type KvEvent,
  KvEventKind,
} from "../../../src/kv/gen/kv.ts";
import { assertStatus, B, type Behaviours, granted, T, under } from "./caller.ts";

const told = (events: readonly KvEvent[]) =>
  events.map(
    ({ kind, pair, previous }) =>
      `${kind === KvEventKind.KV_EVENT_PUT ? "+" : "-"}${T(pair.key)}=${T(pair.value)}${previous ? `<${T(previous.value)}` : ""}`,
  );

export const OF_WATCHING: Behaviours = {
  async "past changes are told in order, as the flags ask"(a, b) {
    const { revision } = granted(await a.put("w/a", "1"));
    await a.put("elsewhere", "");
    await a.put("w/a", "2");
    await a.put("w/ab", "3");
    await a.delete("w/a");
    for (const [more, expected] of [
      [{}, ["+w/a=1", "+w/a=2", "+w/ab=3", "-w/a="]],
      [{ flags: KV_WATCH_PREVIOUS }, ["+w/a=1", "+w/a=2<1", "+w/ab=3", "-w/a=<2"]],
      [{ flags: KV_WATCH_NO_PUTS }, ["-w/a="]],
      [{ flags: KV_WATCH_NO_DELETES | KV_WATCH_NO_VALUES }, ["+w/a=", "+w/a=", "+w/ab="]],
      [
        { spans: [{ start: B("w/a"), end: B("w/a") }, under("else")] },
        ["+w/a=1", "+elsewhere=", "+w/a=2", "-w/a="],
      ],
    ] as const)
      assert.equal(told(await b.events("w/", revision, expected.length, more)), expected);
  },

  async "a watcher waits for the next change, and moves on when there is none"(a, b) {
    const { next } = granted(await b.watch("wait/", 0));
    const waiting = b.events("wait/", next, 1);
    const { revision } = granted(await a.put("elsewhere", ""));
    const idle = granted(await b.watch("wait/", next));
    assert.equal([idle.events, idle.next > revision], [[], true]);
    assert.is(granted(await b.watch("wait/", 2 ** 40)).next, 2 ** 40);
    await a.put("wait/x", "1");
    assert.equal(told(await waiting), ["+wait/x=1"]);
    assertStatus(await b.watch("wait/", next, { cluster: 1 }), "KV_OTHER_CLUSTER");
  },

  async "an answer has whole revisions, and either server goes on where the other stopped"(a, b) {
    let { next } = granted(await b.watch("whole/", 0));
    for (let round = 0; round < 25; round++)
      await a.fill(...Array.from({ length: 90 }, (_, i) => `whole/${round}/${i}`));
    const heard: string[] = [];
    for (let at = a; heard.length < 25 * 90; at = at === a ? b : a) {
      const ok = granted(await at.watch("whole/", next, { waitMs: 60_000 }));
      assert.is(ok.events.length % 90, 0);
      heard.push(...told(ok.events));
      next = ok.next;
    }
    assert.equal([heard.length, new Set(heard).size], [25 * 90, 25 * 90]);
  },
};
