package document

import (
	"slices"
	"strings"
)

// Under returns the pairs whose keys start with a prefix. The pairs must be in key order.
func Under(prefix string, pairs []Pair) []Pair {
	start, _ := slices.BinarySearchFunc(pairs, prefix, compareKey)
	end := start
	for end < len(pairs) && strings.HasPrefix(pairs[end].Key, prefix) {
		end++
	}
	return pairs[start:end]
}

// Sort puts pairs in key order.
func Sort(pairs []Pair) {
	slices.SortFunc(pairs, func(a, b Pair) int { return compareKey(a, b.Key) })
}

func compareKey(pair Pair, key string) int { return strings.Compare(pair.Key, key) }

// OfLayers merges the documents of several prefixes, of which later ones win (rule 21.12). The pairs must be in key order.
func OfLayers(prefixes []string, pairs []Pair) (map[string]any, error) {
	var layers []map[string]any
	for _, prefix := range prefixes {
		layer, err := Of(prefix, Under(prefix, pairs))
		if err != nil {
			return nil, err
		}
		layers = append(layers, layer)
	}
	return mergeSpellings(layers), nil
}

func mergeInto(earlier, later map[string]any) {
	for name, node := range later {
		existing, wasMap := earlier[name].(map[string]any)
		inner, isMap := node.(map[string]any)
		switch {
		case wasMap && isMap:
			mergeInto(existing, inner)
		case !wasMap || !isEmptyMap(node.(Value)):
			earlier[name] = node
		}
	}
}

func isEmptyMap(value Value) bool {
	_, isMap := value.Node.(map[string]any)
	return isMap && value.Text == "{}"
}

// KeyOf puts a path such as "db/hosts[0]" under the last prefix that has a value for it, or else under the last prefix.
func KeyOf(prefixes []string, pairs []Pair, path string) string {
	for _, prefix := range slices.Backward(prefixes) {
		for end := range len(path) + 1 {
			if end < len(path) && path[end] != '/' && path[end] != '[' {
				continue
			}
			// An empty map supplies no value.
			if at, isFound := slices.BinarySearchFunc(pairs, prefix+path[:end], compareKey); isFound && pairs[at].Value != "{}" {
				return prefix + path
			}
		}
	}
	return prefixes[len(prefixes)-1] + path
}
