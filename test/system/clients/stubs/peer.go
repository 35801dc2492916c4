// Uses what rpcgen-ts generates for Go; see ../stubs.test.ts, which adds the table of codecs.
package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"fmt"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"peer/calc"
	"peer/device"
	g "peer/gauntlet"

	"sundial.example/kv/oncrpc"
	"sundial.example/kv/xdr"
)

var ctx = context.Background()

func leaves(v reflect.Value) (all []string) {
	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		if !v.IsNil() {
			all = leaves(v.Elem())
		}
	case kind == reflect.Struct:
		for i := range v.NumField() {
			all = append(all, leaves(v.Field(i))...)
		}
	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		for i := range v.Len() {
			all = append(all, leaves(v.Index(i))...)
		}
	case kind == reflect.String || kind == reflect.Slice || kind == reflect.Array:
		if v.Len() > 0 {
			all = append(all, fmt.Sprintf("%x", v.Interface()))
		}
	case kind == reflect.Bool:
		if v.Bool() {
			all = leaves(reflect.ValueOf(1))
		}
	default:
		if number := v.Convert(reflect.TypeFor[float64]()).Float(); number != 0 && !math.IsNaN(number) {
			all = append(all, fmt.Sprintf("%016x", math.Float64bits(number)))
		}
	}
	return all
}

func codec[T any](read func(*xdr.Reader) T, write func(*xdr.Writer, T)) func([]byte) (string, error) {
	return func(data []byte) (string, error) {
		value, err := xdr.Unmarshal(read, data)
		if err == nil {
			data, err = xdr.Marshal(write, value)
		}
		return fmt.Sprintf("%x %s", data, strings.Join(leaves(reflect.ValueOf(value)), ",")), err
	}
}

func tell(value any, err error) {
	if err != nil {
		value, _, _ = strings.Cut(err.Error(), ":")
	}
	fmt.Println(value)
}

func runGauntlet(conn *oncrpc.Conn) {
	client := g.GauntletV2Client{RPC: conn}
	if err := client.Null(ctx); err != nil {
		panic(err)
	}
	var entries *g.GauntletEntry
	for number := range uint32(3000) {
		entries = &g.GauntletEntry{Id: number, Next: entries}
	}
	echoed, _ := client.List(ctx, *entries)
	total := uint32(0)
	for link := &echoed; link != nil; link = link.Next {
		total += link.Id
	}
	named, err := client.Bytes(ctx, g.GauntletBytes{Name: "größe"})
	tell(fmt.Sprint(total, " ", named.Name), err)
	tell(nil, client.Fail(ctx, 0))
	tell(g.GauntletV4Client{RPC: conn}.Only(ctx, 1))
	tell(client.Bytes(ctx, g.GauntletBytes{Data: make([]byte, 65)}))
}

func queryDevice(address, timeoutMs string, names []string) {
	options := oncrpc.Options{Decoding: xdr.Options{
		AllowTrailingBytes:  slices.Contains(names, "trailing"),
		AllowNonZeroPadding: slices.Contains(names, "padding"),
		AllowUnknownEnums:   slices.Contains(names, "enums"),
	}}
	if slices.Contains(names, "fragments") {
		options.LastFragmentAfter = 1
	}
	conn, err := oncrpc.Dial(ctx, address, device.DEVICE, device.DEVICE_V1, options)
	if err != nil {
		panic(err)
	}
	timeout, _ := time.ParseDuration(timeoutMs + "ms")
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if status, err := (device.DeviceV1Client{RPC: conn}).Query(limited); err != nil {
		fmt.Println("error:", err)
	} else {
		fmt.Println(status.IsOn, int32(status.State), status.Name)
	}
}

func main() {
	switch os.Args[1] {
	case "codecs":
		lines := bufio.NewScanner(os.Stdin)
		for lines.Buffer(nil, 1<<24); lines.Scan(); {
			name, digits, _ := strings.Cut(lines.Text(), " ")
			data, _ := hex.DecodeString(digits)
			tell(codecs[name](data))
		}
	case "gauntlet":
		credential := &oncrpc.AuthSys{Machine: "peer", UID: 7, GID: 8, GIDs: []uint32{9}}
		conn, err := oncrpc.Dial(ctx, os.Args[2], g.GAUNTLET, g.GAUNTLET_V2, oncrpc.Options{Credential: credential})
		if err != nil {
			panic(err)
		}
		runGauntlet(conn)
	case "device":
		queryDevice(os.Args[2], os.Args[3], os.Args[4:])
	case "add":
		var sum calc.CalcResult
		conn, err := oncrpc.Dial(ctx, os.Args[2], calc.CALC, calc.CALC_V1, oncrpc.Options{})
		if err == nil {
			sum, err = calc.CalcV1Client{RPC: conn}.Add(ctx, calc.CalcArgs{Left: 40, Right: 2})
		}
		tell(sum.Value, err)
	}
}
