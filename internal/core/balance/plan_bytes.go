package balance

import (
	"cmp"
	"slices"
)

// A broker's bytes are even enough within a tenth of the mean, or within minByteMargin. Sizes change all the
// time, and without a margin every plan would have moves.
const (
	minByteMargin = 1 << 30
	minSwapBytes  = 1 << 20
)

// evenOutBytes exchanges large replicas of heavy brokers for small ones of light brokers, which keeps the
// counts. Each exchange lowers the sum of the squares of the brokers' bytes.
func (l *layout) evenOutBytes() (moved bool) {
	if len(l.open) < 2 {
		return false
	}
	mean, outside := l.byteTarget()
	var bySize []*part
	for again := true; again && slices.ContainsFunc(l.open, outside); {
		again = false
		if bySize == nil {
			bySize = largestFirst(l.parts)
		}
		held, order := l.byBroker(bySize), slices.Clone(l.open)
		slices.SortStableFunc(order, func(a, b *broker) int { return cmp.Compare(b.Bytes, a.Bytes) })
		for _, heavy := range order {
			for _, light := range slices.Backward(order) {
				wanted := func() bool {
					return heavy.Bytes > mean && light.Bytes < mean && (outside(heavy) || outside(light))
				}
				if wanted() && exchange(heavy, light, held, wanted) {
					again, moved = true, true
				}
			}
		}
	}
	return moved
}

// byteTarget returns the mean of the open brokers' bytes, and a test for a broker that is too far from it.
func (l *layout) byteTarget() (mean int64, outside func(*broker) bool) {
	for _, b := range l.open {
		mean += b.Bytes
	}
	mean /= int64(len(l.open))
	margin := max(mean/10, minByteMargin)
	return mean, func(b *broker) bool { return b.Bytes > mean+margin || b.Bytes < mean-margin }
}

// fillsABroker reports whether a broker lacks most of its share of the bytes, as a new one does. Small
// replicas would save it no copying, because they would have to be exchanged for large ones.
func (l *layout) fillsABroker() bool {
	if len(l.open) == 0 {
		return false
	}
	mean, outside := l.byteTarget()
	return slices.ContainsFunc(l.open, func(b *broker) bool { return outside(b) && b.Bytes < mean/2 })
}

// exchange swaps replicas between two brokers while wanted holds. held is ordered by falling size.
func exchange(heavy, light *broker, held [][]*part, wanted func() bool) (swapped bool) {
	// A topic stays even if both replicas are its own, or if each goes where its topic has fewer. The key nil
	// has those of the second kind. The smallest is last.
	offers := map[*topic][]*part{}
	for _, q := range held[light.index] {
		if q.mayMove(light, heavy) {
			offers[q.topic] = append(offers[q.topic], q)
			if q.keepsTopicEven(light, heavy) {
				offers[nil] = append(offers[nil], q)
			}
		}
	}
	for _, p := range held[heavy.index] {
		if len(offers) == 0 || p.Size < minSwapBytes || !wanted() {
			break
		}
		for _, key := range []*topic{p.topic, nil} {
			if !p.mayMove(heavy, light) || key == nil && !p.keepsTopicEven(heavy, light) {
				break
			}
			list := offers[key]
			for len(list) > 0 && !list[len(list)-1].mayReturn(light, heavy, key == nil) {
				list = list[:len(list)-1]
				offers[key] = list
			}
			if len(list) == 0 {
				continue
			}
			// Two copies must shift a good part of their bytes, and must not merely reverse the difference.
			if q := list[len(list)-1]; q.Size <= p.Size/2 && p.Size-q.Size <= (heavy.Bytes-light.Bytes)/4*3 {
				p.move(heavy, light, EvenBytes)
				q.move(light, heavy, EvenBytes)
				swapped = true
			}
		}
	}
	return swapped
}

// mayReturn checks again that a replica on offer may move, which earlier exchanges can have changed.
func (p *part) mayReturn(from, to *broker, forOtherTopic bool) bool {
	return p.mayMove(from, to) && (!forOtherTopic || p.keepsTopicEven(from, to))
}
