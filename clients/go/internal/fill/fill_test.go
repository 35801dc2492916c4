package fill

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"net/netip"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"sundial.example/kv/internal/document"
)

// from fills a field from the key app/value, which has this text.
func from[T any](text string) (T, error) {
	fill, err := For[struct{ Value T }]()
	if err != nil {
		panic(err)
	}
	filled, err := fill(map[string]any{"value": document.Value{Node: document.Typed(text, ""), Text: text}}, func(path string) string { return "app/" + path })
	return filled.Value, err
}

func accepts[T any](t *testing.T, text string, expected T) {
	t.Helper()
	if value, err := from[T](text); err != nil || !reflect.DeepEqual(value, expected) {
		t.Errorf("%s: got %+v and %v, expected %+v", text, value, err, expected)
	}
}

func rejects[T any](t *testing.T, text, expected string) {
	t.Helper()
	if _, err := from[T](text); fmt.Sprint(err) != expected {
		t.Errorf("%s: got %v, expected %s", text, err, expected)
	}
}

func TestValueGetsTheTypeOfItsField(t *testing.T) {
	accepts(t, `1.10`, "1.10")
	accepts(t, `False`, "False")
	accepts(t, `False`, false)
	accepts(t, `1e3`, 1000)
	accepts(t, `18446744073709551615`, uint64(18446744073709551615))
	accepts(t, `1e30`, new(big.Int).Exp(big.NewInt(10), big.NewInt(30), nil))
	accepts(t, `0.10000000000000000000001`, json.Number("0.10000000000000000000001"))
	accepts(t, `2`, 2.0)
	accepts(t, `1e20`, 1e20)
	accepts(t, `1h30m`, 90*time.Minute)
	accepts(t, `0`, time.Duration(0))
	accepts(t, `warn`, slog.LevelWarn)
	accepts(t, `https://db1/a`, &url.URL{Scheme: "https", Host: "db1", Path: "/a"})
	accepts(t, `123`, []byte("123"))
	accepts(t, `["1", null]`, []*string{new("1"), nil})
	accepts(t, `[1, 2]`, [2]int{1, 2})
	accepts(t, `{"404": "gone"}`, map[int]string{404: "gone"})
	accepts[any](t, `{"a": [1, "1"]}`, map[string]any{"a": []any{json.Number("1"), "1"}})
}

func TestValueThatDoesNotFitIsRejectedWithoutBeingQuoted(t *testing.T) {
	for _, text := range []string{"128", "1.5", "true", "", "1e999999999"} {
		rejects[int8](t, text, `"app/value" must be an integer between -128 and 127`)
	}
	rejects[uint16](t, `-1`, `"app/value" must be an integer between 0 and 65535`)
	rejects[float64](t, `NaN`, `"app/value" must be a number that a float64 can hold`)
	rejects[float32](t, `16777217`, `"app/value" must be a number that a float32 can hold`)
	rejects[time.Duration](t, `5000`, `"app/value" must be a duration with a unit, such as 500ms or 1h30m`)
	rejects[netip.Addr](t, `hunter2`, `"app/value" must be a valid netip.Addr`)
	rejects[url.URL](t, `://hunter2`, `"app/value" must be a URL`)
	rejects[[]int](t, `1`, `"app/value" must be a list`)
	rejects[[]bool](t, `[true, null]`, `"app/value[1]" must be true or false`)
	rejects[[2]int](t, `[1]`, `"app/value" must be a list of 2 items`)
	rejects[map[int]int](t, `{"1": 1, "1.0": 2}`, `"app/value" has two names for the same key`)
}

type pool struct {
	MaxConnections int `default:"10"`
}

type database struct {
	Host     string
	Pool     pool
	Password *string `json:"-"`
	Port     int     `default:"5432"`
}

var errPort = errors.New("the port must be positive")

func (d *database) Validate() error {
	if d.Port == 13 {
		panic("unlucky")
	}
	if d.Port < 1 {
		return errPort
	}
	return nil
}

type route struct {
	Path     string
	Children []route `default:""`
}

type common struct {
	Zones []string `default:"[\"a\"]"`
}

type shop struct {
	common
	DB                database          `json:"data_base,omitempty"`
	ConnectionStrings map[string]string `default:""`
	Routes            []route           `default:""`
	Scrape            bool              `config:"prometheus.io/scrape" default:"false"`
	Limit             *int              `default:"5"`
	OnChange          func()            `config:"-"`
}

func TestNamesMatchInAnySpelling(t *testing.T) {
	accepts(t, `{"database": {"HOST": "db1", "pool": {"max-connections": 3}, "password": "a"}, "zones": [],
		"connection_strings": {"Main_Db": "a"}, "prometheus.io/scrape": true, "other": 1,
		"routes": [{"path": "/", "children": [{"path": "/a"}]}]}`,
		shop{
			common{[]string{}}, database{"db1", pool{3}, new("a"), 5432}, map[string]string{"Main_Db": "a"},
			[]route{{"/", []route{{"/a", nil}}}}, true, new(5), nil,
		})
}

func TestNullSelectsTheDefaultUnlessTheFieldIsAPointer(t *testing.T) {
	accepts(t, `{"database": {"host": "db1", "port": null, "pool": null}, "limit": null}`,
		shop{common: common{[]string{"a"}}, DB: database{"db1", pool{10}, nil, 5432}})
}

func TestAllProblemsAreNamedByTheirPaths(t *testing.T) {
	rejects[shop](t, `{"routes": [{"path": null}], "limit": 1, "LIMIT": 2}`,
		`"app/value/data_base/host" is missing; "app/value/routes[0]/path" must not be null; "app/value/LIMIT" is also set as "limit"`)
	if _, err := from[[]bool](`[2,2,2,2,2,2,2,2,2,2,2,2]`); !strings.HasSuffix(fmt.Sprint(err), `[9]" must be true or false; and 2 more`) {
		t.Error(err)
	}
}

func TestValidateRejects(t *testing.T) {
	rejects[[]*database](t, `[{"host": "db1", "port": 0}]`, `"app/value[0]" is rejected by database.Validate: the port must be positive`)
	rejects[database](t, `{"host": "db1", "port": 13}`, `"app/value" is rejected by database.Validate: panic: unlucky`)
	_, err := from[database](`{"host": "db1", "port": 0}`)
	if !errors.Is(err, errPort) || err.(*Mismatch).Summary() != `"app/value" is rejected by database.Validate` {
		t.Error(err)
	}
}

func TestWrongDeclarationIsRejectedBeforeAnyDocument(t *testing.T) {
	type unsupported struct{ Done []chan bool }
	type wrongDefault struct {
		Port uint8 `default:"http"`
	}
	if _, err := For[unsupported](); !strings.HasPrefix(fmt.Sprint(err), "unsupported.Done contains a chan bool") {
		t.Error(err)
	}
	if _, err := For[wrongDefault](); fmt.Sprint(err) != "the default of wrongDefault.Port must be an integer between 0 and 255" {
		t.Error(err)
	}
}
