package main

import (
	"encoding/base64"
	"fmt"
)

// etcdHTTP uses etcd's JSON gateway, with a connection for each caller.
type etcdHTTP struct {
	connections []*connection
	// Each caller creates its lease with its first lock, and keeps it.
	leases []string
}

func init() {
	stores["etcd-http"] = func(address string, callers int) store {
		return etcdHTTP{dialEach(address, callers), make([]string, callers)}
	}
}

func encode[T string | []byte](plain T) []byte {
	return base64.StdEncoding.AppendEncode(nil, []byte(plain))
}

func decode(encoded []byte) []byte { return must(base64.StdEncoding.AppendDecode(nil, encoded)) }

func prefixRange(prefix string) string {
	end := []byte(prefix)
	end[len(end)-1]++
	return fmt.Sprintf(`{"key":"%s","range_end":"%s"}`, encode(prefix), encode(end))
}

func (s etcdHTTP) post(caller int, path, format string, args ...any) []byte {
	return s.connections[caller].call("POST", path, fmt.Appendf(nil, format, args...))
}

func (s etcdHTTP) get(caller int, key string) []byte {
	return decode(field(s.post(caller, "/v3/kv/range", `{"key":"%s"}`, encode(key)), "value"))
}

func (s etcdHTTP) put(caller int, key string, value []byte) {
	s.post(caller, "/v3/kv/put", `{"key":"%s","value":"%s"}`, encode(key), encode(value))
}

func (s etcdHTTP) scan(caller int, prefix string, sample int) (int, []byte) {
	count, value := sampleValues(s.post(caller, "/v3/kv/range", "%s", prefixRange(prefix)), sample)
	return count, decode(value)
}

func (s etcdHTTP) txn(caller int, pairs []pair) {
	var puts []byte
	for _, one := range pairs {
		puts = fmt.Appendf(puts, `,{"request_put":{"key":"%s","value":"%s"}}`, encode(one.key), encode(one.value))
	}
	const body = `{"compare":[{"key":"%s","target":"VALUE","value":"%s"}],"success":[%s]}`
	requireSuccess(s.post(caller, "/v3/kv/txn", body, encode(pairs[0].key), encode(pairs[0].value), puts[1:]))
}

func (s etcdHTTP) lock(caller int) func() {
	if s.leases[caller] == "" {
		s.leases[caller] = string(field(s.post(caller, "/v3/lease/grant", `{"TTL":3600}`), "ID"))
	}
	response := s.post(caller, "/v3/lock/lock", `{"name":"%s","lease":"%s"}`, encode(lockName), s.leases[caller])
	key := string(field(response, "key"))
	return func() { s.post(caller, "/v3/lock/unlock", `{"key":"%s"}`, key) }
}

func (s etcdHTTP) watch(onPut func(key, value []byte)) {
	request := fmt.Appendf(nil, `{"create_request":%s}`, prefixRange(dataPrefix))
	stream := dial(s.connections[0].address).open("POST", "/v3/watch", request)
	followLines(stream, `"created":true`, func(key, value []byte) { onPut(decode(key), decode(value)) })
}

func (s etcdHTTP) documentValue(caller, number int) []byte {
	_, value := s.scan(caller, dataPrefix, number)
	return value
}

func (s etcdHTTP) replace(caller int, prefix string, value []byte) {
	var puts []byte
	for number := range replacedKeys {
		key := fmt.Sprintf("%sname%d", prefix, number)
		puts = fmt.Appendf(puts, `,{"request_put":{"key":"%s","value":"%s"}}`, encode(key), encode(value))
	}
	requireSuccess(s.post(caller, "/v3/kv/txn", `{"success":[%s]}`, puts[1:]))
}
