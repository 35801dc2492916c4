package document

import (
	"maps"
	"slices"
	"strings"
)

// mergeSpellings merges layers, and lets a later one override a setting that an earlier one spells differently (rule 21.14).
func mergeSpellings(layers []map[string]any) map[string]any {
	if len(layers) == 1 {
		return layers[0]
	}
	root, winners := map[string]any{}, map[string]any{}
	// A layer that has two spellings means two settings by them.
	ambiguous := map[string]bool{}
	for _, layer := range layers {
		seen := map[string]bool{}
		visitValues(layer, "", func(path string, value any) any {
			ambiguous[path] = ambiguous[path] || seen[path]
			seen[path], winners[path] = true, value
			return value
		})
		adoptNames(root, layer)
		mergeInto(root, layer)
	}
	visitValues(root, "", func(path string, value any) any {
		if winner := winners[path]; winner != nil && !ambiguous[path] {
			return winner
		}
		return value
	})
	return root
}

// foldedPath keeps a separator between two digits, so that 10.0.1.11 and 10.0.11.1 differ.
func foldedPath(path string) string {
	isDigit := func(at int) bool { return at >= 0 && at < len(path) && '0' <= path[at] && path[at] <= '9' }
	folded := make([]byte, 0, len(path))
	for at := range len(path) {
		if strings.IndexByte("-_./:", path[at]) < 0 || (isDigit(at-1) && isDigit(at+1)) {
			folded = append(folded, path[at])
		}
	}
	return strings.ToLower(string(folded))
}

// adoptNames renames an entry of later if the same map of earlier has exactly one other spelling of its name.
func adoptNames(earlier, later map[string]any) {
	var spellings map[string][]string
	for _, name := range slices.Sorted(maps.Keys(later)) {
		node := later[name]
		if earlier[name] == nil {
			if spellings == nil {
				spellings = spellingsOf(earlier)
			}
			if others := spellings[foldedPath(name)]; len(others) == 1 && later[others[0]] == nil {
				delete(later, name)
				name = others[0]
				later[name] = node
			}
		}
		existing, wasMap := earlier[name].(map[string]any)
		if inner, isMap := node.(map[string]any); wasMap && isMap {
			adoptNames(existing, inner)
		}
	}
}

func spellingsOf(entries map[string]any) map[string][]string {
	spellings := map[string][]string{}
	for name := range entries {
		folded := foldedPath(name)
		spellings[folded] = append(spellings[folded], name)
	}
	return spellings
}

// visitValues replaces each value with what visit returns for it and its folded path.
func visitValues(entries map[string]any, path string, visit func(path string, value any) any) {
	for name, node := range entries {
		if inner, isMap := node.(map[string]any); isMap {
			visitValues(inner, path+name+"/", visit)
		} else {
			entries[name] = visit(foldedPath(path+name), node)
		}
	}
}
