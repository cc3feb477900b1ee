# See docs/internals/releasing.md. Only the job "build" runs the project's dependencies outside a container
# build, and it can write nothing.
name: Publish
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
permissions: {}
concurrency: publish-${{ github.ref }}
defaults:
  run:
    shell: bash
jobs:
  tested:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    permissions:
      actions: read
    steps:
      - name: Require a passed CI run of this commit
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          passed=$(gh run list --repo "$GITHUB_REPOSITORY" --workflow ci.yaml --event push \
            --commit "$GITHUB_SHA" --status success --json databaseId --jq length)
          if [ "$passed" = 0 ]; then
            echo "::error::CI has not passed on $GITHUB_SHA; push it to main, wait for CI, and run this job again"
            exit 1
          fi

  build:
    needs: tested
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
    outputs:
      version: ${{ steps.names.outputs.version }}
      registry: ${{ steps.names.outputs.registry }}
      kubeadm-tag: ${{ steps.names.outputs.kubeadm-tag }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Check the tag, and take the notes from the changelog
        run: |
          version=$(node -p 'require("./package.json").version')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::the tag is $GITHUB_REF_NAME, but package.json has the version $version"
            exit 1
          fi
          if ! grep -qxF "appVersion: $version" deploy/helm/holdfast/Chart.yaml; then
            echo "::error::the chart does not have the version $version; run npm run chart"
            exit 1
          fi
          mkdir "$RUNNER_TEMP/out"
          awk -v version="$version" '/^## / { found = $2 == version && $3 ~ /^\([0-9]/; next } found' CHANGELOG.md >"$RUNNER_TEMP/out/notes.md"
          if ! [ -s "$RUNNER_TEMP/out/notes.md" ]; then
            echo "::error::CHANGELOG.md has no section $version with a date"
            exit 1
          fi
      - name: Build the release files
        run: |
          # npm accepts provenance only for a package that names this repository.
          npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
          npm run package -- --output "$RUNNER_TEMP/out/release"
      - name: Choose the names
        id: names
        run: |
          kubeadm_tag=$(node tools/package/kubeadm-tag.ts)
          {
            echo "version=${GITHUB_REF_NAME#v}"
            echo "registry=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
            echo "kubeadm-tag=$kubeadm_tag"
          } >>"$GITHUB_OUTPUT"
      - name: Package the chart, with the published image as its default
        env:
          REGISTRY: ${{ steps.names.outputs.registry }}
        run: |
          cp -R deploy/helm/holdfast "$RUNNER_TEMP/chart"
          sed -i "s|^  repository: holdfast$|  repository: $REGISTRY/holdfast|" "$RUNNER_TEMP/chart/values.yaml"
          helm package "$RUNNER_TEMP/chart" --destination "$RUNNER_TEMP/out/chart"
          helm template check "$RUNNER_TEMP"/out/chart/*.tgz | grep -F "image: $REGISTRY/holdfast:${GITHUB_REF_NAME#v}"
      - uses: actions/upload-artifact@v7
        with:
          name: out
          path: ${{ runner.temp }}/out
          if-no-files-found: error

  # Each architecture is built and started on a machine of its own kind.
  images:
    needs: build
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
    env:
      IMAGE: ${{ needs.build.outputs.registry }}/holdfast:${{ needs.build.outputs.version }}-${{ matrix.arch }}
      KUBEADM_IMAGE: ${{ needs.build.outputs.registry }}/holdfast/etcd:${{ needs.build.outputs.kubeadm-tag }}-${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Build and start the images
        run: |
          flags=(--file deploy/container/Dockerfile
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
            --label "org.opencontainers.image.revision=$GITHUB_SHA")
          docker build "${flags[@]}" --target holdfast --tag "$IMAGE" .
          docker build "${flags[@]}" --target kubeadm --tag "$KUBEADM_IMAGE" .
          docker run --rm "$IMAGE" --version
          docker run --rm "$KUBEADM_IMAGE" etcd --version
      - name: Push them
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          docker push "$IMAGE"
          docker push "$KUBEADM_IMAGE"

  registry:
    needs: [build, images]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      packages: write
    env:
      REGISTRY: ${{ needs.build.outputs.registry }}
      VERSION: ${{ needs.build.outputs.version }}
      KUBEADM_TAG: ${{ needs.build.outputs.kubeadm-tag }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: out
      - name: Join the architectures under one tag, and push the chart
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          for image in "$REGISTRY/holdfast:$VERSION" "$REGISTRY/holdfast/etcd:$KUBEADM_TAG"; do
            docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          done
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm push "chart/holdfast-$VERSION.tgz" "oci://$REGISTRY/charts"

  release:
    needs: registry
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: out
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          (cd release && sha256sum --check SHA256SUMS)
          gh release create "$GITHUB_REF_NAME" release/* --repo "$GITHUB_REPOSITORY" --verify-tag \
            --title "Holdfast ${GITHUB_REF_NAME#v}" --notes-file notes.md

  # Last, since npm never accepts a version twice.
  npm:
    needs: release
    strategy:
      fail-fast: false
      matrix:
        package: [holdfast, holdfast-client]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      # For npm's trusted publishing, which needs no stored token.
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: out
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Publish the npm package
        run: npm publish "./release/${{ matrix.package }}-${GITHUB_REF_NAME#v}.tgz" --provenance --access public
