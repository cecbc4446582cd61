// Prints what go_sort_test.cc expects of the release of Go that runs it: go run go_sort_digests.go
package main

import (
	"fmt"
	"sort"
)

type byValue struct{ order, value []int }

func (s byValue) Len() int           { return len(s.order) }
func (s byValue) Less(a, b int) bool { return s.value[s.order[a]] < s.value[s.order[b]] }
func (s byValue) Swap(a, b int)      { s.order[a], s.order[b] = s.order[b], s.order[a] }

func positions(n int) []int {
	order := make([]int, n)
	for i := range order {
		order[i] = i
	}
	return order
}

// McIlroy's adversary: values on which every pivot is a bad one.
func hostile(n int) []int {
	value, order, fixed, pivot := make([]int, n), positions(n), 1, 0
	for i := range value {
		value[i] = n
	}
	value[n/4*3] = 0
	sort.Slice(order, func(i, j int) bool {
		a, b := order[i], order[j]
		if value[a] == n && value[b] == n && fixed < n*3/4 {
			if a == pivot {
				value[a] = fixed
			} else {
				value[b] = fixed
			}
			fixed++
		}
		if value[a] == n {
			pivot = a
		} else if value[b] == n {
			pivot = b
		}
		return value[a] < value[b]
	})
	return value
}

func main() {
	for shape := 0; shape < 6; shape++ {
		var digest, state uint32
		for n := 0; n < 300; n++ {
			s := byValue{positions(n), make([]int, n)}
			for i := range s.value {
				state = state*1664525 + 1013904223
				r := int(state >> 16)
				s.value[i] = []int{r % 3, r % 40, i / 3, (n - i) * 9 / 10, i % 7, i / 2}[shape]
				if (shape == 2 && i == n-1) || (shape == 5 && r%50 == 0) {
					s.value[i] = r / 50 % (n/3 + 1)
				}
			}
			sort.Sort(s)
			for _, at := range s.order {
				digest = digest*31 + uint32(at)
			}
		}
		fmt.Print(digest, ", ")
	}
	s := byValue{positions(48), hostile(48)}
	sort.Sort(s)
	fmt.Printf("\n%#v\n%#v\n", s.value, s.order)
}
