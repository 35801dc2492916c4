package kv

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestJSONRejectsValuesThatWouldBeReadBackDifferently(t *testing.T) {
	for _, value := range []any{math.NaN(), "\xff", map[string]int{"\xff": 1}, []string{"\ufffd", "a\xc3"}, int64(1<<53 + 1)} {
		if data, err := JSON[any]().Encode(value); err == nil {
			t.Errorf("%#v was stored as %s", value, data)
		}
	}
	unsorted := struct{ B, A string }{`\ufffd`, "\ufffd"}
	for _, value := range []any{nil, 1, 0.1, time.Now(), unsorted, "\ufffd", []byte("\xff")} {
		if _, err := JSON[any]().Encode(value); err != nil {
			t.Errorf("%#v was rejected: %v", value, err)
		}
	}
}

func TestJSONRejectsStoredTextThatWouldBeReplaced(t *testing.T) {
	for _, text := range []string{"\"M\xfcller\"", "{\"\xff\":1}", `["\ud800"]`} {
		if value, err := JSON[any]().Decode([]byte(text)); err == nil {
			t.Errorf("%q was read as %q", text, value)
		}
	}
	if value, err := JSON[string]().Decode([]byte(`"Müller \ufffd \ud83d\ude00"`)); err != nil || value != "Müller \ufffd 😀" {
		t.Errorf("valid text was read as %q, %v", value, err)
	}
}

func TestJSONRejectsStoredNumbersOnlyIfTheyWouldBeRounded(t *testing.T) {
	for _, text := range []string{`{"id":1798526997123456789}`, `["\\",-9007199254740993]`, "1152921504606846976", "0.1234567890123456789", "1e400", "1e-400"} {
		if value, err := JSON[any]().Decode([]byte(text)); err == nil {
			t.Errorf("%s was read as %v", text, value)
		}
	}
	for _, text := range []string{"0.1", "1e300", "0.10000000000000001", "1798526997123456800", `"\"1798526997123456789"`} {
		if _, err := JSON[any]().Decode([]byte(text)); err != nil {
			t.Errorf("%s was rejected: %v", text, err)
		}
	}
	value, err := JSON[struct{ ID int64 }]().Decode([]byte(`{"id":1798526997123456789}`))
	if err != nil || value.ID != 1798526997123456789 {
		t.Errorf("an int64 was read as %v, %v", value, err)
	}
}

// settingsWithDefaults has the usual UnmarshalJSON method that fills in defaults.
type settingsWithDefaults struct{ Retries int }

func (s *settingsWithDefaults) UnmarshalJSON(data []byte) error {
	type plain settingsWithDefaults
	s.Retries = 3
	return json.Unmarshal(data, (*plain)(s))
}

func TestJSONNamesOnlyTheFieldsThatATypeIgnores(t *testing.T) {
	type record struct {
		Settings settingsWithDefaults
		ByName   map[string]struct{ Age int }
		Any      any       `json:",omitempty"`
		Next     *record   `json:",omitempty"`
		Since    time.Time `json:",omitzero"`
		Pair     [2]int
		Secret   string `json:"-"`
	}
	for stored, want := range map[string][]string{
		`{"settings":{"retries":1},"any":null,"Next":null,"Since":"0001-01-01T00:00:00Z"}`: nil,
		`{"Any":{"free":[{"form":1}]}}`:                    nil,
		`{"settings":{"retries":1,"delay":2}}`:             {"settings.delay"},
		`{"Next":{"ByName":{"ann":{"Age":1,"Email":""}}}}`: {"Next.ByName.ann.Email"},
		`{"Pair":[1,2,3],"Secret":"s"}`:                    {"Pair[]", "Secret"},
		`{"Pair":"undecodable","extra":1}`:                 nil,
	} {
		codec := JSON[record]().Validated(func(record) error { return nil })
		if got := codec.DroppedFields([]byte(stored)); !slices.Equal(got, want) {
			t.Errorf("%s drops %q, not %q", stored, got, want)
		}
	}
}

// countedBook counts how often it is decoded.
type countedBook map[string]struct {
	Frozen bool `json:"frozen,omitempty"`
}

var bookDecodings int

func (b *countedBook) UnmarshalJSON(data []byte) error {
	type plain countedBook
	bookDecodings++
	return json.Unmarshal(data, (*plain)(b))
}

func TestALargeMapNeedsNoProbes(t *testing.T) {
	stored := "{"
	for index := range 500 {
		stored += fmt.Sprintf(`"u%d":{"frozen":false},`, index)
	}
	stored += `"z":{"extra":1}}`
	book, _ := JSON[countedBook]().Decode([]byte(stored))
	data, _ := json.Marshal(book)
	bookDecodings = 0
	got, err := JSON[countedBook]().keepingFields("k", []byte(stored), data)
	if err != nil || !isSameJSON(got, []byte(stored)) || bookDecodings != 2 {
		t.Errorf("got %s, %v with %d decodings", got, err, bookDecodings)
	}
}

func TestAnUpdateKeepsUnknownFieldsAndTheSpellingOfNames(t *testing.T) {
	type line struct{ Count int }
	type account struct {
		Balance  int
		Frozen   bool                  `json:",omitempty"`
		Lines    []line                `json:",omitempty"`
		ByName   map[string]line       `json:",omitempty"`
		Settings *settingsWithDefaults `json:",omitempty"`
		Extra    line                  `json:",omitzero"`
	}
	codec := JSON[account]().Validated(func(account) error { return nil })
	for stored, want := range map[string]string{
		`{"balance":1,"id":12345678901234567890}`:           `{"balance":2,"Frozen":true,"id":12345678901234567890}`,
		`{"BALANCE":1,"frozen":false}`:                      `{"BALANCE":2,"frozen":true}`,
		`{"Balance":1,"lines":[{"count":1},{"count":2}]}`:   `{"Balance":2,"Frozen":true,"lines":[{"count":2},{"count":2}]}`,
		`{"Balance":1,"byName":{"Ann":{"count":1,"x":0}}}`:  `{"Balance":2,"Frozen":true,"byName":{"Ann":{"count":1,"x":0}}}`,
		`{"Balance":1,"settings":{"retries":1,"delay":2}}`:  `{"Balance":2,"Frozen":true,"settings":{"retries":1,"delay":2}}`,
		`{"Balance":1,"Extra":{"new":1}}`:                   `{"Balance":2,"Frozen":true,"Extra":{"new":1}}`,
		`{"Balance":1,"Lines":[{"Count":1,"note":"lost"}]}`: "the fields Lines[].note;",
		`{"Balance":1,"balance":5}`:                         "the fields balance;",
	} {
		value, _ := codec.Decode([]byte(stored))
		value.Balance++
		value.Frozen = true
		if len(value.Lines) > 0 {
			value.Lines[0].Count++
		}
		data, _ := codec.Encode(value)
		got, err := codec.keepingFields("k", []byte(stored), data)
		if err == nil && !isSameJSON(got, []byte(want)) || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s became %s, %v", stored, got, err)
		}
	}
}

func TestAnUpdateFailsIfAnObjectWithUnknownFieldsMoves(t *testing.T) {
	type server struct{ Host string }
	type pair struct {
		Primary, Standby *server  `json:",omitempty"`
		Todo, Done       []server `json:",omitempty"`
	}
	const servers = `{"Primary":{"Host":"a","port":1},"Standby":{"Host":"b"}}`
	for _, update := range []struct{ stored, next, want string }{
		{servers, `{"Primary":{"Host":"b"},"Standby":{"Host":"a"}}`, "the fields Primary.port;"},
		{servers, `{"Primary":{"Host":"c"}}`, `{"Primary":{"Host":"c","port":1}}`},
		{`{"Todo":[{"Host":"a","port":1}]}`, `{"Done":[{"Host":"a"}]}`, "the fields Todo[].port;"},
		{`{"Todo":[{"Host":"a"}],"x":1}`, `{"Done":[{"Host":"a"}]}`, `{"Done":[{"Host":"a"}],"x":1}`},
	} {
		got, err := JSON[pair]().keepingFields("k", []byte(update.stored), []byte(update.next))
		if err == nil && !isSameJSON(got, []byte(update.want)) || err != nil && !strings.Contains(err.Error(), update.want) {
			t.Errorf("%s became %s, %v", update.stored, got, err)
		}
	}
}
