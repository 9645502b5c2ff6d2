import { createHash } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { defineConfig } from "vite";

/** A hash of the source, by which a test tells whether the committed build is current. */
function sourceHash(): string {
  const hash = createHash("sha256");
  const files = readdirSync(".", { recursive: true, encoding: "utf8" }).map((name) => name.replaceAll("\\", "/"));
  for (const name of files.filter((one) => /^(src|public)\/.*\.\w+$|^(index\.html|package-lock\.json)$/.test(one)).sort()) {
    hash.update(`${name}\n`).update(readFileSync(name));
  }
  return hash.digest("hex");
}

export default defineConfig({
  base: "/ui/",
  build: {
    outDir: "../site",
    emptyOutDir: true,
    target: "es2022",
    modulePreload: { polyfill: false },
    license: { fileName: "licenses.txt" },
    chunkSizeWarningLimit: 600,
  },
  plugins: [
    {
      name: "source-hash",
      generateBundle() {
        this.emitFile({ type: "asset", fileName: "source.sha256", source: `${sourceHash()}\n` });
      },
    },
  ],
  // `npm run dev` serves the source and asks a local Podium for everything else.
  server: {
    proxy: Object.fromEntries(
      ["/api", "/apis", "/openapi", "/podium", "/ui/session"].map((path) => [
        path,
        { target: process.env["PODIUM"] ?? "https://127.0.0.1:6443", secure: false, ws: true, changeOrigin: true },
      ]),
    ),
  },
});
