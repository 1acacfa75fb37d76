package load

import "math"

// Sequential returns a function that draws all keys in order, again and again.
func Sequential(keys int) func(int64) int { return func(n int64) int { return int(n % int64(keys)) } }

// Uniform returns a function that draws all keys equally often, in random order.
func Uniform(keys int) func(int64) int {
	return func(n int64) int { return int(scatter(uint64(n)) % uint64(keys)) }
}

// scatter returns a number that looks random (the finalizer of SplitMix64).
func scatter(n uint64) uint64 {
	n += 0x9e3779b97f4a7c15
	n = (n ^ n>>30) * 0xbf58476d1ce4e5b9
	n = (n ^ n>>27) * 0x94d049bb133111eb
	return n ^ n>>31
}

// zipfPower is the exponent of the distribution, as in YCSB.
const zipfPower = 0.99

// Zipf returns a function that draws some keys much more often than others: the k-th most popular key comes about k
// times less often than the first. It uses the method of Gray and others ("Quickly generating billion-record synthetic
// databases"), which needs no state.
func Zipf(keys int) func(int64) int {
	sum := 0.0
	for i := 1; i <= keys; i++ {
		sum += math.Pow(float64(i), -zipfPower)
	}
	two := 1 + math.Pow(0.5, zipfPower)
	eta := (1 - math.Pow(2/float64(keys), 1-zipfPower)) / (1 - two/sum)
	return func(n int64) int {
		u := float64(scatter(uint64(n))>>11) / (1 << 53)
		rank := 0
		switch uz := u * sum; {
		case uz < 1:
		case uz < two:
			rank = 1
		default:
			rank = int(float64(keys) * math.Pow(eta*u-eta+1, 1/(1-zipfPower)))
		}
		return int(scatter(uint64(rank)) % uint64(keys)) // popular keys are not next to each other
	}
}
