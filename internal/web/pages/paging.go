package pages

import "strconv"

const pageSize = 50

// pager is the position of a page in a long list.
type pager struct {
	First, Last, Total int    // items count from 1
	Previous, Next     string // links, or empty
}

// newPager reads the page number from a query parameter. A number out of range means the nearest page.
func newPager(r *request, parameter string, total int) pager {
	number, _ := strconv.Atoi(r.Query.Get(parameter))
	number = max(1, min(number, (total+pageSize-1)/pageSize))
	p := pager{First: (number-1)*pageSize + 1, Last: min(number*pageSize, total), Total: total}
	if number > 1 {
		p.Previous = r.With(parameter, number-1)
	}
	if p.Last < total {
		p.Next = r.With(parameter, number+1)
	}
	return p
}

func paginate[T any](r *request, parameter string, all []T) ([]T, pager) {
	p := newPager(r, parameter, len(all))
	return all[p.First-1 : p.Last], p
}
