// Declares the style sheets as modules, which esbuild bundles.
declare module "*.css";
