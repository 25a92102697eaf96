package main

import (
	"math"
	"math/rand/v2"
	"slices"
)

// YCSB's exponent. rand.Zipf accepts only exponents above 1.
const zipfianExponent = 0.99

// zipfian draws the key of rank r with a probability proportional to 1/r^zipfianExponent.
type zipfian struct {
	cumulativeWeights []float64
	// The popular keys are scattered over the range of keys, in the same way for every store.
	keyOfRank []int
}

func newZipfian(keys int) zipfian {
	z := zipfian{keyOfRank: rand.New(rand.NewPCG(0, 0)).Perm(keys)}
	total := 0.0
	for rank := 1; rank <= keys; rank++ {
		total += math.Pow(float64(rank), -zipfianExponent)
		z.cumulativeWeights = append(z.cumulativeWeights, total)
	}
	return z
}

func (z zipfian) next() int {
	total := z.cumulativeWeights[len(z.cumulativeWeights)-1]
	rank, _ := slices.BinarySearch(z.cumulativeWeights, rand.Float64()*total)
	return z.keyOfRank[rank]
}
