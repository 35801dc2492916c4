/** Sells each seat once, however many want it at a time: `node examples/store/seats.ts SEAT NAME`. */
import { KvClient } from "sundial-kv";

const [seat, name] = process.argv.slice(2);
if (seat === undefined || name === undefined) {
  console.error("usage: seats.ts SEAT NAME");
  process.exit(2);
}
const kv = new KvClient();
try {
  const key = `seats/${seat}`;
  // All of this happens, or nothing; the number of seats that are sold is always right.
  const sale = await kv.txn().if(key).isMissing().put(key, name).add("sold", 1).else().get(key).commit();
  if (sale.branch === 0) console.log(`Seat ${seat} is yours. ${sale.results[0]} sold.`);
  else console.log(`Seat ${seat} was sold to ${sale.results[0]?.value}.`);
} finally {
  kv.close();
}
