/** VitePress's default theme, with diagrams. */
import { onContentUpdated, type Theme, useData } from "vitepress";
import DefaultTheme from "vitepress/theme";
import { watch } from "vue";
import { drawDiagrams } from "./diagrams.ts";
import "./style.css";

const theme: Theme = {
  extends: DefaultTheme,
  setup() {
    const { isDark } = useData();
    const draw = (): Promise<void> => drawDiagrams(isDark.value);
    onContentUpdated(draw);
    watch(isDark, draw);
  },
};

export default theme;
