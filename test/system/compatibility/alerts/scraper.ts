import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";

const TIMEOUT_MS = 10_000;

/** Reads a server's `/metrics` as Prometheus does, over a connection that stays open. */
export class Scraper {
  private readonly url: string;
  private readonly agent: http.Agent;

  /** @param certs  a client's certificate directory, if the server uses TLS */
  constructor(port: number, certs?: string) {
    this.url = `${certs === undefined ? "http" : "https"}://localhost:${port}/metrics`;
    const read = (name: string): Buffer => readFileSync(join(certs!, name));
    this.agent =
      certs === undefined
        ? new http.Agent({ keepAlive: true })
        : new https.Agent({
            keepAlive: true,
            ca: read("ca.crt"),
            cert: read("client.crt"),
            key: read("client.key"),
          });
  }

  /** Returns undefined if the scrape fails. */
  scrape(): Promise<string | undefined> {
    const { get } = this.url.startsWith("https") ? https : http;
    return new Promise<string | undefined>((resolve, reject) => {
      get(this.url, { agent: this.agent, signal: AbortSignal.timeout(TIMEOUT_MS) }, (response) => {
        text(response).then((body) => resolve(response.statusCode === 200 ? body : undefined), reject);
      }).on("error", reject);
    }).catch(() => undefined);
  }
}
