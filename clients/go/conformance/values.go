package main

import (
	"strconv"
	"time"
)

// values is the argument and the reply of exchange.
type values struct {
	Text   string         `json:"text"`
	Count  int64          `json:"count"`
	Ratio  float64        `json:"ratio"`
	Note   *string        `json:"note"`
	Tags   []string       `json:"tags"`
	Totals map[string]int `json:"totals"`
	At     time.Time      `json:"at"`
	Price  string         `json:"price"`
	ID     string         `json:"id"`
	Data   []byte         `json:"data"`
}

var ownValues = values{
	Text: "é<😀>", Count: 1<<53 + 1, Ratio: 2, At: time.Date(2030, 1, 31, 13, 0, 0, 123456789, time.FixedZone("", 3600)),
	Price: "1.50", ID: "00000000-0000-0000-0000-00000000000a", Data: []byte{0xff, 0xfe},
}

func (v values) summary() object {
	return object{
		"text": v.Text, "count": strconv.FormatInt(v.Count, 10), "ratio": v.Ratio, "note": v.Note,
		"items": len(v.Tags) + len(v.Totals), "at_ms": v.At.UnixMilli(), "price": v.Price, "id": v.ID, "data": v.Data,
	}
}
