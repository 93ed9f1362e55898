package broker

import (
	"fmt"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/nullable"
)

// maxDescriptionBytes bounds the memory of one DescribeConfigs reply. It holds over 100,000 topics.
const maxDescriptionBytes = 1 << 30

const descriptionsTooLarge = "The reply would be too large for this node (see kalda.memory.limit). " +
	"Describe fewer resources or keys in one request."

type configRow = kmsg.DescribeConfigsResponseResourceConfig

// descriptions builds the rows of one DescribeConfigs reply. Most topics have the same overrides as others,
// so those share their rows.
type descriptions struct {
	req       *kmsg.DescribeConfigsRequest
	img       *meta.Image
	ofTopics  map[string][]configRow // by the overrides and the keys that were asked for
	bytesLeft int
}

func newDescriptions(req *kmsg.DescribeConfigsRequest, img *meta.Image, limit memory.Limit) *descriptions {
	return &descriptions{
		req: req, img: img, ofTopics: map[string][]configRow{},
		bytesLeft: limit.Fit(memory.LargestRequest, maxDescriptionBytes),
	}
}

// rowsOf returns a resource's rows, unless the reply has no room for them.
func (d *descriptions) rowsOf(
	q *kmsg.DescribeConfigsRequestResource, entries func() []config.Entry,
) (_ []configRow, fits bool) {
	if d.bytesLeft < 0 {
		return nil, false
	}
	var key string
	isTopic := config.Resource(q.ResourceType) == config.ResourceTopic
	if isTopic {
		key = fmt.Sprintf("%q %q", d.img.Config(meta.ConfigTopic, q.ResourceName), q.ConfigNames)
	}
	rows, isShared := d.ofTopics[key]
	if !isShared {
		rows = configEntries(entries(), q.ConfigNames, d.req)
		d.bytesLeft -= len(key) + cap(rows)*int(unsafe.Sizeof(configRow{}))
	}
	if isTopic {
		d.ofTopics[key] = rows
	}
	d.bytesLeft -= 2 * encodedSize(rows) // The reply's buffer is copied as it grows.
	if d.bytesLeft < 0 {
		return nil, false
	}
	return rows, true
}

// encodedSize estimates the bytes of rows in a reply.
func encodedSize(rows []configRow) (size int) {
	const fixedFields = 8
	for i := range rows {
		row := &rows[i]
		size += fixedFields + len(row.Name) + len(nullable.ValueOr(row.Value, ""))
		size += len(nullable.ValueOr(row.Documentation, ""))
		for _, synonym := range row.ConfigSynonyms {
			size += fixedFields + len(synonym.Name) + len(nullable.ValueOr(synonym.Value, ""))
		}
	}
	return size
}
