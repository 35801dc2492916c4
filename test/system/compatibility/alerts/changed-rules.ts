/** Applies intended changes to the baseline's alert rules. All parameters named `released` and `today` are rule files in YAML. */
import { parse, stringify } from "yaml";

interface Rule {
  readonly alert: string;
  readonly expr: string;
}

interface RuleFile {
  readonly groups: readonly { rules: Rule[] }[];
}

function rulesOf(text: string): Rule[] {
  const file: RuleFile = parse(text);
  return file.groups.flatMap(({ rules }) => rules);
}

/** Returns the released alerts that have another expression today, or no longer exist. */
export function changedRules(released: string, today: string): string[] {
  const expressions = new Map(rulesOf(today).map(({ alert, expr }) => [alert, expr]));
  return rulesOf(released)
    .filter(({ alert, expr }) => expressions.get(alert) !== expr)
    .map(({ alert }) => alert);
}

/** Returns the released file, in which each of these alerts has today's rule, or none if it was removed. */
export function rulesWith(alerts: readonly string[], released: string, today: string): string {
  const file: RuleFile = parse(released);
  const todaysRules = rulesOf(today);
  for (const group of file.groups)
    group.rules = group.rules.flatMap((rule) =>
      alerts.includes(rule.alert) ? todaysRules.filter(({ alert }) => alert === rule.alert) : [rule],
    );
  // `ReleasedRules` searches the expressions as text, so they must be neither folded nor escaped.
  return stringify(file, { lineWidth: 0, singleQuote: true });
}
