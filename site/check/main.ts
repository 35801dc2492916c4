/** The last step of `npm run docs -- check`: checks the site that `npm run docs -- build` has written. */
import { test } from "uvu";
import "./files.ts";
import "./follow-edits.ts";
import "./browser.ts";

test.run();
