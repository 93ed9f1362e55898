# Publishes a tag. The jobs that run the repository's code can only read. Those that can write only upload what the
# others have built, and start when everything has been built and checked.
name: Release

on:
  push:
    tags: ["v*"]

permissions: {}

defaults:
  run:
    shell: bash # This turns on pipefail.

jobs:
  names:
    name: Version and registry
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    permissions:
      contents: read
    outputs:
      version: ${{ steps.names.outputs.version }}
      registry: ${{ steps.names.outputs.registry }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: packaging/check-tag.sh "$GITHUB_REF_NAME"
      - id: names
        env:
          REGISTRY: ${{ vars.REGISTRY }}
        run: |
          : "${REGISTRY:?set the repository variable REGISTRY to host/namespace}"
          echo "version=${GITHUB_REF_NAME#v}" >>"$GITHUB_OUTPUT"
          echo "registry=${REGISTRY,,}" >>"$GITHUB_OUTPUT"

  ci:
    name: CI
    needs: names
    permissions:
      contents: read
    uses: ./.github/workflows/ci.yml

  suites:
    name: The level all
    needs: names
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # Some suites build the previous release.
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false # Root has a Go cache of its own.
      - uses: ./.github/actions/toolchains
      - run: sudo env "PATH=$PATH" .ci/install all
      # This runner lacks version 1 of cgroups. So the suite containers uses its engine, and kubernetes cannot run.
      - run: sudo env "PATH=$PATH" test/run -jobs 5 -docker unix:///var/run/docker.sock -skip kubernetes all

  files:
    name: Archives, packages and chart
    needs: names
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      contents: read
    env:
      VERSION: ${{ needs.names.outputs.version }}
      IMAGE: ${{ needs.names.outputs.registry }}/kalda
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false # A release is built from the source alone.
      - run: make release
      # This comes second, because Go records in a binary whether the checkout was modified.
      - name: Pack the chart, with the published image as its default
        run: |
          yq --inplace '.image.repository = strenv(IMAGE)' packaging/helm/kalda/values.yaml
          helm package packaging/helm/kalda --destination "dist/release-$VERSION"
          cd "dist/release-$VERSION"
          sha256sum "kalda-$VERSION.tgz" >>SHA256SUMS
      - uses: actions/upload-artifact@v6
        with:
          name: files
          path: dist/release-${{ env.VERSION }}
          if-no-files-found: error

  image:
    name: Image for ${{ matrix.arch }}
    needs: names
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    permissions:
      contents: read
    env:
      VERSION: ${{ needs.names.outputs.version }}
      IMAGE: ${{ needs.names.outputs.registry }}/kalda:${{ needs.names.outputs.version }}
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Build the image and run it
        run: |
          labels=(--build-arg "VERSION=$VERSION" --build-arg "REVISION=$GITHUB_SHA")
          docker build "${labels[@]}" --tag "$IMAGE-$ARCH" .
          docker build "${labels[@]}" --tag "$IMAGE-no-volumes-$ARCH" --target no-volumes .
          test "$(docker run --rm "$IMAGE-$ARCH" kalda version --short)" = "$VERSION"
          docker save --output image.tar "$IMAGE-$ARCH" "$IMAGE-no-volumes-$ARCH"
      - uses: actions/upload-artifact@v6
        with:
          name: image-${{ matrix.arch }}
          path: image.tar
          if-no-files-found: error

  push:
    name: Push the image and the chart
    needs: [names, ci, suites, files, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    env:
      VERSION: ${{ needs.names.outputs.version }}
      REGISTRY: ${{ needs.names.outputs.registry }}
    steps:
      - uses: actions/download-artifact@v7
      - name: Log in
        env:
          LOGIN: ${{ vars.REGISTRY_USER || github.actor }}
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          : "${PASSWORD:?set the secret REGISTRY_PASSWORD}"
          docker login "${REGISTRY%%/*}" --username "$LOGIN" --password-stdin <<<"$PASSWORD"
          helm registry login "${REGISTRY%%/*}" --username "$LOGIN" --password-stdin <<<"$PASSWORD"
      - name: Push the image for both processors under one tag
        run: |
          docker load --input image-amd64/image.tar
          docker load --input image-arm64/image.tar
          docker push --all-tags "$REGISTRY/kalda"
          for image in "$REGISTRY/kalda:$VERSION"{,-no-volumes}; do
            docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          done
      - run: helm push "files/kalda-$VERSION.tgz" "oci://$REGISTRY/charts"

  publish:
    name: Publish the release
    needs: push
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: files
      - run: sha256sum --check SHA256SUMS
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          changelog=$GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md
          gh release create "$GITHUB_REF_NAME" ./* --verify-tag --title "Kalda ${GITHUB_REF_NAME#v}" \
            --notes "The [changelog]($changelog) lists the changes and the upgrade steps."
