/**
 * What rpcinfo-ts prints, against what rpcinfo of Debian 12 printed for the same registrations: scripts pick it apart
 * by columns. `test/system/interop/rpcbind-same.test.ts` compares the programs themselves.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ProgramNames } from "../../src/cli/rpcinfo-ts/program-names.ts";
import {
  addressTable,
  fullTable,
  portTable,
  shortTable,
} from "../../src/cli/rpcinfo-ts/registration-tables.ts";
import { statisticsText } from "../../src/cli/rpcinfo-ts/statistics-text.ts";
import type { Registration, VersionStatistics } from "../../src/oncrpc/index.ts";

const NAMES = new ProgramNames("portmapper 100000 portmap sunrpc rpcbind # the binder\nnfs 100003 nfsprog\n");
const entry = (prog: number, vers: number, netid: string, address: string, owner: string): Registration => ({
  prog,
  vers,
  netid,
  address,
  owner,
});

const REGISTRATIONS = [
  entry(100_000, 4, "tcp6", "::.0.111", "superuser"),
  entry(100_000, 4, "tcp", "0.0.0.0.0.111", "superuser"),
  entry(100_000, 2, "tcp", "0.0.0.0.0.111", "superuser"),
  entry(536_890_198, 1, "tcp", "127.0.0.1.35.41", "1000"),
  entry(100_000, 4, "local", "/run/rpcbind.sock", "superuser"),
];

test("rpcinfo: a line a registration", () => {
  assert.is(
    fullTable(REGISTRATIONS, NAMES),
    `   program version netid     address                service    owner
    100000    4    tcp6      ::.0.111               portmapper superuser
    100000    4    tcp       0.0.0.0.0.111          portmapper superuser
    100000    2    tcp       0.0.0.0.0.111          portmapper superuser
 536890198    1    tcp       127.0.0.1.35.41        -          1000
    100000    4    local     /run/rpcbind.sock      portmapper superuser
`,
  );
});

test("rpcinfo -s: a line a program, versions and transports from the last to the first", () => {
  assert.is(
    shortTable(REGISTRATIONS, NAMES),
    `   program version(s) netid(s)                         service     owner
    100000  2,4       local,tcp,tcp6                   portmapper  superuser
 536890198  1         tcp                              -           1000
`,
  );
});

test("rpcinfo -p: ports; no column for a name that is not known", () => {
  const ports = [
    entry(100_000, 2, "udp", "0.0.0.0.0.111", ""),
    entry(300_000, 10, "tcp", "0.0.0.0.255.255", ""),
  ];
  assert.is(
    portTable([...ports, entry(300_000, 1, "132", "0.0.0.0.0.1", "")], NAMES),
    `   program vers proto   port  service
    100000    2   udp    111  portmapper
    300000   10   tcp  65535
    300000    1   132      1
`,
  );
});

test("rpcinfo -l: the addresses of one program", () => {
  const inet = { family: "inet", address: "127.0.0.1.0.111" };
  assert.is(
    addressTable(
      { prog: 100_000, vers: 4 },
      [
        { ...inet, netid: "tcp", semantics: 3, protocol: "tcp" },
        { ...inet, netid: "udp", semantics: 1, protocol: "udp" },
        { ...inet, netid: "x", semantics: 2, protocol: "x" },
      ],
      NAMES,
    ),
    "   program vers  tp_family/name/class    address\t\t  service\n" +
      "    100000  4    inet/tcp/cots_ord       127.0.0.1.0.111          portmapper   \n" +
      "    100000  4    inet/udp/clts           127.0.0.1.0.111          portmapper   \n" +
      "    100000  4    inet/x/cots             127.0.0.1.0.111          portmapper   \n",
  );
});

test("nothing registered is said in words", () => {
  for (const text of [fullTable([], NAMES), shortTable([], NAMES), portTable([], NAMES)])
    assert.is(text, "No remote programs registered.\n");
  assert.is(addressTable({ prog: 1, vers: 1 }, [], NAMES), "No remote programs registered.\n");
});

const NOTHING: VersionStatistics = {
  calls: new Array(13).fill(0),
  set: 0,
  unset: 0,
  lookups: [],
  passedCalls: [],
};

test("rpcinfo -m: counts of each version, in columns", () => {
  assert.is(
    statisticsText({ 2: NOTHING, 3: NOTHING, 4: NOTHING }, NAMES),
    `PORTMAP (version 2) statistics
NULL    SET     UNSET   GETPORT DUMP    CALLIT  
0       0/0     0/0     0/0     0       0/0     

RPCBIND (version 3) statistics
NULL    SET     UNSET   GETADDR DUMP    CALLIT  TIME    U2T     T2U     
0       0/0     0/0     0/0     0       0/0     0       0       0       

RPCBIND (version 4) statistics
NULL    SET     UNSET   GETADDR DUMP    CALLIT  TIME    U2T     T2U     
0       0/0     0/0     0/0     0       0/0     0       0       0       
VERADDR INDRECT GETLIST GETSTAT 
0       0       0       0       
`,
  );
});

test("rpcinfo -m: lookups and calls that were passed on, where there were any; lists count as lookups", () => {
  const lookup = { prog: 100_003, vers: 3, netid: "tcp", success: 12, failure: 3 };
  const passed = { prog: 300_000, vers: 1, proc: 7, netid: "udp", success: 1, failure: 2, indirect: 1 };
  const counted = (changes: Readonly<Record<number, number>>): VersionStatistics => ({
    calls: NOTHING.calls.map((none, proc) => changes[proc] ?? none),
    set: 123_456,
    unset: 1,
    lookups: [lookup],
    passedCalls: [passed],
  });
  assert.is(
    statisticsText(
      {
        2: counted({ 3: 15, 5: 3 }),
        3: counted({ 1: 1_234_567, 3: 15, 5: 3 }),
        4: counted({ 3: 10, 10: 3, 11: 5 }),
      },
      NAMES,
    ),
    `PORTMAP (version 2) statistics
NULL    SET             UNSET   GETPORT DUMP    CALLIT  
0       123456/0        1/0     12/15   0       1/3     

PMAP_RMTCALL call statistics
prog\t\tvers\tproc\tnetid\tsuccess\tfailure
300000          1\t7\tudp\t1\t2

PMAP_GETPORT call statistics
prog\t\tvers\tnetid\t  success\tfailure
nfs             3\ttcp\t  12          \t3

RPCBIND (version 3) statistics
NULL    SET             UNSET   GETADDR DUMP    CALLIT  TIME    U2T     T2U     
0       123456/1234567  1/0     12/15   0       1/3     0       0       0       

RPCB_RMTCALL (version 3) call statistics
prog\t\tvers\tproc\tnetid\tsuccess\tfailure
300000          1\t7\tudp\t1\t2

RPCB_GETADDR (version 3) call statistics
prog\t\tvers\tnetid\t  success\tfailure
nfs             3\ttcp\t  12          \t3

RPCBIND (version 4) statistics
NULL    SET             UNSET   GETADDR DUMP    CALLIT  TIME    U2T     T2U     
0       123456/0        1/0     12/15   0       1/0     0       0       0       
VERADDR INDRECT GETLIST GETSTAT 
0       3       5       0       

RPCB_RMTCALL (version 4) call statistics
prog\t\tvers\tproc\tnetid\tindirect success failure
300000          1\t7\tudp\t1\t 1\t2

RPCB_GETADDR (version 4) call statistics
prog\t\tvers\tnetid\t  success\tfailure
nfs             3\ttcp\t  12          \t3
`,
  );
});

test("rpc(5): names and numbers, aliases and comments", () => {
  assert.is(NAMES.nameOf(100_000), "portmapper");
  assert.is(NAMES.nameOf(1), undefined);
  for (const name of ["portmapper", "portmap", "sunrpc", "rpcbind"]) assert.is(NAMES.numberOf(name), 100_000);
  assert.is(NAMES.numberOf("binder"), undefined);
  const odd = new ProgramNames("# nothing\n\nname\nname number\n  late   5 first # x\nlater 5\n");
  assert.equal([odd.nameOf(5), odd.numberOf("later"), odd.numberOf("name")], ["late", 5, undefined]);
});

test("the programs that are met most have names on a system that lists none", () => {
  const names = ProgramNames.ofSystem("/nowhere/rpc");
  assert.is(names.nameOf(100_000), "portmapper");
  assert.is(names.numberOf("nfs"), 100_003);
  assert.is(names.numberOf("mountd"), 100_005);
});

test.run();
