/** Generates a page for each entry point with TypeDoc, from the declarations in `dist/`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Application, type TypeDocOptions } from "typedoc";
import type { PluginOptions } from "typedoc-plugin-markdown";
import { LIBRARIES, ROOT } from "../../tools/manifest.ts";
import { apiPageOf, moduleNameOf } from "./api-index.ts";
import { BUILD, writePage } from "./paths.ts";

const OUTPUT = join(BUILD, "typedoc");
/** As headings, these parts of a member would each be a search result. */
const PART_HEADING =
  /^#{4,6} (Parameters|Type Parameters|Returns|Throws|Extends|Extended by|Implements|Implementation of|Inherited from|Overrides|Type Declaration|[GS]et Signature|Call Signature)$/gm;

const OPTIONS: TypeDocOptions & PluginOptions = {
  plugin: ["typedoc-plugin-markdown"],
  entryPoints: LIBRARIES.map(({ file }) => join(ROOT, file.replace(/\.js$/, ".d.ts")).replaceAll("\\", "/")),
  tsconfig: join(ROOT, "site", "tsconfig.typedoc.json"),
  out: OUTPUT,
  router: "module",
  readme: "none",
  logLevel: "Warn",
  // The repository's own compiler has checked the source.
  skipErrorChecking: true,
  validation: { notExported: false },
  disableSources: true,
  // Leaves out the members that classes inherit from Node.js, such as those of `Error`.
  excludeExternals: true,
  groupOrder: ["Classes", "Functions", "Interfaces", "Type Aliases", "Variables", "*"],
  sort: ["alphabetical-ignoring-documents"],
  hidePageHeader: true,
  hideBreadcrumbs: true,
  hidePageTitle: true,
  // TypeDoc and VitePress number equal names differently, so TypeDoc's links need anchors of their own.
  useHTMLAnchors: true,
  anchorPrefix: "api-",
  parametersFormat: "table",
  typeDeclarationFormat: "table",
  propertyMembersFormat: "table",
  interfacePropertiesFormat: "table",
  classPropertiesFormat: "table",
  typeAliasPropertiesFormat: "table",
  tableColumnSettings: { hideInherited: true, hideOverrides: true, hideModifiers: true, hideSources: true },
};

export async function writeApiPages(): Promise<void> {
  const typedoc = await Application.bootstrapWithPlugins(OPTIONS);
  const project = await typedoc.convert();
  if (project !== undefined) await typedoc.generateOutputs(project);
  if (project === undefined || typedoc.logger.hasErrors())
    throw new Error("TypeDoc failed. If dist/ is missing, run npm run build.");
  for (const library of LIBRARIES) {
    const text = readFileSync(join(OUTPUT, `${moduleNameOf(library)}.md`), "utf8");
    writePage(apiPageOf(library), `# \`${library.specifier}\`\n\n${text.replace(PART_HEADING, "**$1**")}`);
  }
}
