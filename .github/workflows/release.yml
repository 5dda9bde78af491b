# Publishes a release for a tag such as v1.2.3. Set the repository's variable REGISTRY to the host of the forge's own
# container registry, which receives the token of the job. Every other name follows from the repository.
name: Release

on:
  push:
    tags: ["v*"]

permissions: {}

defaults:
  run:
    shell: bash # with pipefail

env:
  REGISTRY: ${{ vars.REGISTRY }}

jobs:
  full:
    uses: ./.github/workflows/full.yml
    with:
      skip-searches: true # What they find by chance must not block a release.
    permissions:
      contents: read

  # Runs tools from an index, so it may write nothing.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
    outputs:
      version: ${{ steps.names.outputs.version }}
      image: ${{ steps.names.outputs.image }}
      charts: ${{ steps.names.outputs.charts }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Check the tag and derive the names
        id: names
        run: |
          version=$(python3 -c 'import nomad_exporter; print(nomad_exporter.__version__)')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::tag must be v$version, as in nomad_exporter/__init__.py (got $GITHUB_REF_NAME)"
            exit 1
          fi
          if ! [[ $REGISTRY =~ ^[a-z0-9.:-]+$ ]]; then
            echo "::error::repository variable REGISTRY must be the host of the forge's registry (got '$REGISTRY')"
            exit 1
          fi
          # Registries accept only lower case.
          repository=$(tr '[:upper:]' '[:lower:]' <<< "$GITHUB_REPOSITORY")
          {
            echo "version=$version"
            echo "image=$REGISTRY/$repository"
            echo "charts=oci://$REGISTRY/$repository/charts"
          } >> "$GITHUB_OUTPUT"
      - name: Install strip for arm64
        run: |
          sudo apt-get update --quiet
          sudo apt-get install --quiet --yes binutils-aarch64-linux-gnu
      - name: Build the files
        run: |
          make dist ARCH="x86_64 aarch64"
          python3 dist/*-x86_64.pyz --version
      - name: Build the chart, with the released image as its default
        id: chart
        env:
          VERSION: ${{ steps.names.outputs.version }}
          IMAGE: ${{ steps.names.outputs.image }}
        run: |
          sed -i "/^image:/,/^$/ s|^  repository: .*|  repository: $IMAGE|" helm/nomad-exporter/values.yaml
          helm package helm/nomad-exporter --version "$VERSION" --app-version "$VERSION" --destination dist
          helm show values dist/*.tgz | grep --fixed-strings "repository: $IMAGE"
      - name: Write the checksums
        working-directory: dist
        run: sha256sum nomad* > SHA256SUMS
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: dist

  push:
    needs: [build, full]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
    env:
      VERSION: ${{ needs.build.outputs.version }}
      IMAGE: ${{ needs.build.outputs.image }}
      CHARTS: ${{ needs.build.outputs.charts }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      - uses: docker/setup-qemu-action@v4
      - uses: docker/setup-buildx-action@v4
      - name: Log in
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
          helm registry login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
      - name: Build and push the image
        run: |
          docker buildx build --platform linux/amd64,linux/arm64 --tag "$IMAGE:$VERSION" --push \
            --build-arg "VERSION=$VERSION" --build-arg "REVISION=$GITHUB_SHA" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" .
      - name: Push the chart
        run: helm push dist/*.tgz "$CHARTS"

  # Last, so that no release names an image that does not exist.
  release:
    needs: [build, push]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      - name: Publish the files
        env:
          GH_TOKEN: ${{ github.token }}
          VERSION: ${{ needs.build.outputs.version }}
          IMAGE: ${{ needs.build.outputs.image }}
          CHARTS: ${{ needs.build.outputs.charts }}
        run: |
          source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          gh release create "$GITHUB_REF_NAME" dist/* --repo "$source" --verify-tag --title "$VERSION" --notes-file - << END
          - Image: \`$IMAGE:$VERSION\`
          - Chart: \`$CHARTS/nomad-exporter --version $VERSION\`
          - [Changes]($source/blob/$GITHUB_REF_NAME/CHANGELOG.md)
          END
