// The names and colours of the places where records can be.
import type { RenderableProps } from "preact";

export const TIERS = { bucket: "Bucket only", both: "Bucket and disk", disk: "Disk only" };
export type Tier = keyof typeof TIERS;

export function Swatch({ colour, children }: RenderableProps<{ colour: string }>) {
  return (
    <span class="swatch">
      <span class={colour} />
      {children}
    </span>
  );
}

export function TierLegend({ children }: RenderableProps<object>) {
  return (
    <div class="legend">
      {Object.entries(TIERS).map(([tier, name]) => (
        <Swatch key={tier} colour={tier}>
          {name}
        </Swatch>
      ))}
      {children}
    </div>
  );
}
