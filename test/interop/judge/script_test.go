package main

import (
	"strconv"
	"strings"

	"keelson.test/interop/history"
)

// parse turns a script into records. Lines end with ";" or a line break. Line N begins at second N, and a call takes half
// a second, unless `from=N` or `until=N` gives the line at which it starts or ends. A line is one of:
//
//	WORD...                     a call, described below
//	watch NAME PREFIX AFTER     the prefix "*" is all keys
//	NAME: STATE...              a response of a watch; "STATE<STATE" has the previous state
//	NAME: progress|compacted|drained REVISION
//	due REVISION, restore REVISION, foreign PREFIX FROM TO
//
// A call has `put STATE`, `delete KEY`, `read STATE`, `unless STATE`, `grant|renew|revoke|use LEASE`, `ttl=N`, `gone`,
// `serializable`, `at=N`, `sequence=NAME` and `fence=TOKEN`. It ends with `-> REVISION`, or with `?` if it is in doubt.
//
// A STATE is KEY=VALUE@MOD/VERSION^CREATE+LEASE, with any parts left out. The value "-" is absent, and "*" is unread. It
// is partial, unless it ends with "!".
func parse(script string) (records []history.Record) {
	now := int64(0)
	for _, line := range strings.FieldsFunc(script, func(r rune) bool { return r == ';' || r == '\n' }) {
		if words := strings.Fields(line); len(words) > 0 {
			now += microsecondsPerSecond
			records = append(records, parseLine(words, now))
		}
	}
	return records
}

func parseLine(words []string, now int64) history.Record {
	name, isWatch := strings.CutSuffix(words[0], ":")
	switch {
	case name == "watch":
		return history.Record{Watch: &history.Watch{Name: words[1], Prefix: strings.Trim(words[2], "*"), After: number(words[3])}}
	case name == "due":
		return history.Record{LeasesDue: number(words[1])}
	case name == "restore":
		return history.Record{Restore: &history.Restore{At: now, Revision: number(words[1])}}
	case name == "foreign":
		return history.Record{Foreign: &history.Foreign{Prefix: words[1], From: number(words[2]), To: number(words[3])}}
	case !isWatch:
		return history.Record{Call: parseCall(words, now)}
	case words[1] == "drained":
		return history.Record{Drained: &history.Drained{Watch: name, Revision: number(words[2])}}
	case words[1] == "progress":
		return history.Record{Delivery: &history.Delivery{Watch: name, At: now, Progress: number(words[2])}}
	case words[1] == "compacted":
		return history.Record{Delivery: &history.Delivery{Watch: name, At: now, Compacted: number(words[2])}}
	}
	delivery := &history.Delivery{Watch: name, At: now}
	for _, word := range words[1:] {
		current, previous, hasPrevious := strings.Cut(word, "<")
		event := history.Event{Entry: parseState(current)}
		if hasPrevious {
			event.Previous = new(parseState(previous))
		}
		delivery.Events = append(delivery.Events, event)
	}
	return history.Record{Delivery: delivery}
}

func parseCall(words []string, now int64) *history.Call {
	c := &history.Call{Start: now, End: now + microsecondsPerSecond/2}
	for i := 0; i < len(words); i++ {
		operand := func() string { i++; return words[i] }
		switch word, value, _ := strings.Cut(words[i], "="); word {
		case "put":
			c.Writes = append(c.Writes, parseState(operand()))
		case "delete":
			c.Writes = append(c.Writes, parseState(operand()+"=-"))
		case "read":
			c.Reads = append(c.Reads, parseState(operand()))
		case "unless":
			c.Refuted = new(parseState(operand()))
		case "grant", "renew", "revoke", "use":
			c.Lease = &history.Lease{Action: history.LeaseAction(word), ID: operand()}
		case "ttl":
			c.Lease.TTL = number(value)
		case "gone":
			c.Lease.IsGone, c.Error = true, "lease not found"
		case "serializable":
			c.IsSerializable = true
		case "at":
			c.ReadAt = number(value)
		case "sequence":
			c.Sequence = value
		case "fence":
			c.Fence = &history.Fence{Token: number(value)}
		case "from":
			c.Start = number(value) * microsecondsPerSecond
		case "until":
			c.End = number(value)*microsecondsPerSecond + microsecondsPerSecond/2
		case "->":
			c.Revision = number(operand())
		case "?":
			c.Error = "timeout"
		default:
			panic("a script has the unknown word " + word)
		}
	}
	return c
}

func parseState(text string) history.Entry {
	text, isWhole := strings.CutSuffix(text, "!")
	text, lease, _ := strings.Cut(text, "+")
	text, create, _ := strings.Cut(text, "^")
	text, version, _ := strings.Cut(text, "/")
	text, mod, _ := strings.Cut(text, "@")
	key, value, _ := strings.Cut(text, "=")
	return history.Entry{
		Key: key, Value: strings.Trim(value, "-*"), Mod: number(mod), Version: number(version), Create: number(create),
		Lease: lease, IsAbsent: value == "-", IsUnread: value == "*", IsPartial: !isWhole,
	}
}

func number(text string) int64 {
	value, err := strconv.ParseInt("0"+text, 10, 64)
	if err != nil {
		panic(err)
	}
	return value
}
