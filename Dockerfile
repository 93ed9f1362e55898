# An image with the paths, user id and variables of the apache/kafka and zookeeper images: see docs/containers.md.
FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN make build && packaging/docker/rootfs.sh bin/kalda /rootfs

FROM alpine:3.22
# Testcontainers starts the server from a bash script.
RUN apk add --no-cache bash && adduser -D -u 1000 appuser
COPY --from=build /rootfs/ /
RUN chown -R appuser:root /opt/kafka/config /etc/kafka/secrets /var/lib/kafka/data /conf /data /datalog
ENV PATH=/opt/kafka/bin:$PATH ZOOCFGDIR=/conf
USER 1000
VOLUME ["/var/lib/kafka/data", "/data", "/datalog"]
EXPOSE 9092 2181
CMD ["/etc/kafka/docker/run"]
