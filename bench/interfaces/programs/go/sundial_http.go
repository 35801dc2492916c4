package main

import "fmt"

// sundialHTTP uses Sundial's HTTP API, with a connection for each caller.
type sundialHTTP []*connection

func init() {
	stores["sundial-http"] = func(address string, callers int) store { return sundialHTTP(dialEach(address, callers)) }
}

func (s sundialHTTP) get(caller int, key string) []byte {
	return s[caller].call("GET", "/v1/keys/"+key, nil)
}

func (s sundialHTTP) put(caller int, key string, value []byte) {
	s[caller].call("PUT", "/v1/keys/"+key, value)
}

func (s sundialHTTP) scan(caller int, prefix string, sample int) (int, []byte) {
	path := fmt.Sprintf("/v1/keys?values&limit=%d&prefix=%s", rangeKeys, prefix)
	return sampleValues(s[caller].call("GET", path, nil), sample)
}

func (s sundialHTTP) txn(caller int, pairs []pair) {
	body := fmt.Appendf(nil, `{"if":[{"key":"%s","value":"%s"}],"then":[`, pairs[0].key, pairs[0].value)
	for _, one := range pairs {
		body = fmt.Appendf(body, `{"op":"put","key":"%s","value":"%s"},`, one.key, one.value)
	}
	requireSuccess(s[caller].call("POST", "/v1/txn", append(body[:len(body)-1], "]}"...)))
}

func (s sundialHTTP) lock(caller int) func() {
	response := s[caller].call("POST", "/v1/locks/"+lockName, []byte(`{"ttlMs":60000,"waitMs":60000}`))
	url := string(field(response, "url"))
	return func() { s[caller].call("DELETE", url, nil) }
}

func (s sundialHTTP) watch(onPut func(key, value []byte)) {
	followLines(dial(s[0].address).open("GET", "/v1/events?prefix="+dataPrefix, nil), "event: ready", onPut)
}

func (s sundialHTTP) documentValue(caller, number int) []byte {
	return field(s[caller].call("GET", "/v1/documents/"+dataPrefix, nil), fmt.Sprintf("%08d", number))
}

func (s sundialHTTP) replace(caller int, prefix string, value []byte) {
	body := []byte("{")
	for number := range replacedKeys {
		body = fmt.Appendf(body, `"name%d":"%s",`, number, value)
	}
	body[len(body)-1] = '}'
	s[caller].call("PUT", "/v1/documents/"+prefix+"?format=json", body)
}
