import type { Command } from "commander";
import type { CommandContext } from "../command-context.ts";
import { shellLine, shellText } from "../shell/shell-words.ts";
import { suggest } from "../shell/suggestions.ts";

/*
 * The completion script for each shell. It passes the line up to the cursor to `kv_client __complete`, which prints
 * either "files", or "words" followed by one suggestion per line.
 */
const SCRIPTS = {
  bash: `_kv_client() {
  local lines
  IFS=$'\\n' read -r -d '' -a lines < <("\${1/#\\~/$HOME}" __complete -- "\${COMP_LINE:0:COMP_POINT}" "$2" 2>/dev/null)
  COMPREPLY=("\${lines[@]:1}")
  if [[ \${lines[0]-} == files ]]; then compopt -o default; fi
  if [[ \${COMPREPLY[0]-} == */ ]]; then compopt -o nospace; fi
}
complete -F _kv_client kv_client
`,
  zsh: `#compdef kv_client
_kv_client() {
  local -a lines
  lines=("\${(@f)$(\${~words[1]} __complete -- "\${(j: :)words[1,CURRENT]}" 2>/dev/null)}")
  if [[ $lines[1] == files ]]; then _files; return; fi
  shift lines
  compadd -S '' -- \${(M)lines:#*/}
  compadd -- \${lines:#*/}
}
(( $+functions[compdef] )) || { autoload -Uz compinit && compinit -i }
if [[ $funcstack[1] == _kv_client ]]; then _kv_client; else compdef _kv_client kv_client; fi
`,
  fish: `function __kv_client
  set -l words (commandline -opc)
  set -l lines ($words[1] __complete -- (commandline -cp | string collect) 2>/dev/null)
  if test "$lines[1]" = files
    __fish_complete_path (commandline -ct)
  else if set -q lines[2]
    printf '%s\\n' $lines[2..]
  end
end
complete -c kv_client -f -a '(__kv_client)'
`,
};

export function completion({ io }: CommandContext, shell: keyof typeof SCRIPTS): Promise<void> {
  return io.stdout.write(SCRIPTS[shell]);
}

/**
 * Runs `__complete`: prints the suggestions for a partial command line.
 * @param replaced  the end of the line that bash will replace. Bash also splits words at = and :, and does not quote
 *   the suggestions.
 */
export async function complete(
  { io, again }: CommandContext,
  line: string,
  replaced: string | undefined,
  _options: object,
  command: Command,
): Promise<void> {
  const { words, open } = shellLine(line);
  const found = await suggest(command.parent!, words.slice(1), again);
  if (found === "files") return io.stdout.write("files\n");
  const kept =
    replaced === undefined ? 0 : shellLine(line.slice(0, line.length - replaced.length)).words.at(-1)!.length;
  const texts = replaced === undefined ? found : found.map((text) => shellText(text.slice(kept), open));
  await io.stdout.write(["words", ...texts, ""].join("\n"));
}
