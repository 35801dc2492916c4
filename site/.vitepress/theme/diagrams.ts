/** Draws the page's Mermaid diagrams in the browser. The site has its own copy of Mermaid. */
import mermaidUrl from "@mermaid-js/tiny/dist/mermaid.tiny.js?url";

/** The package has no type declarations. */
interface Mermaid {
  initialize(config: object): void;
  render(id: string, source: string): Promise<{ svg: string }>;
}

/** Below this scale the labels are hard to read, so a wider diagram scrolls within its box. */
const SMALLEST_SCALE = 0.6;

let loading: Promise<Mermaid> | undefined;
let drawings = 0;

/** Mermaid is large, so only a page with a diagram loads it. */
function loadMermaid(): Promise<Mermaid> {
  loading ??= new Promise((resolve, reject) => {
    const script = document.createElement("script");
    script.src = mermaidUrl;
    script.onload = () => resolve(Reflect.get(window, "mermaid"));
    script.onerror = () => {
      loading = undefined;
      reject(new Error(`cannot load ${mermaidUrl}`));
    };
    document.head.append(script);
  });
  return loading;
}

async function draw(box: HTMLElement, source: string, isDark: boolean): Promise<void> {
  const mermaid = await loadMermaid();
  mermaid.initialize({
    startOnLoad: false,
    suppressErrorRendering: true,
    theme: isDark ? "dark" : "neutral",
    // Narrower than the default, so that more of it fits on a phone.
    sequence: { width: 90, height: 40, actorMargin: 20, diagramMarginX: 10, mirrorActors: false },
  });
  const { svg } = await mermaid.render(`diagram-${++drawings}`, source);
  box.innerHTML = svg;
  const image = box.querySelector("svg")!;
  image.style.minWidth = `${image.viewBox.baseVal.width * SMALLEST_SCALE}px`;
}

/** Sets each box's `data-state` to the colour mode of its drawing, or to `failed`. */
export async function drawDiagrams(isDark: boolean): Promise<void> {
  const boxes = [...document.querySelectorAll<HTMLElement>("main .diagram")];
  const drawn = boxes.map(async (box) => {
    const source = box.dataset["source"]!;
    try {
      await draw(box, source, isDark);
      box.dataset["state"] = isDark ? "dark" : "light";
    } catch (error) {
      box.textContent = `This diagram cannot be drawn. ${error}\n\n${source}`;
      box.dataset["state"] = "failed";
    }
  });
  await Promise.all(drawn);
}
