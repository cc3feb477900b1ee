# `npm run proto` writes test/process/contract/gen; the result is committed by itself.
version: v2
clean: true
plugins:
  - local: protoc-gen-es
    out: test/process/contract/gen
    opt:
      - target=ts
      - import_extension=ts
      - erasable_syntax=true
