// The building blocks of a screen: its heading, cards, figures and notes.
import type { ComponentChildren, RenderableProps } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { visible } from "../format/text";
import { Icon, type IconName } from "./Icon";
import { Text } from "./Text";

export type Tone = "ok" | "info" | "warning" | "critical";
type Titled = RenderableProps<{ title: string; about?: ComponentChildren; actions?: ComponentChildren }>;

let isFirstPage = true;

/** Takes the focus after a navigation, so that a screen reader announces the new screen. */
export function Page({ title, about, actions, parent, children }: Titled & { parent?: "Topics" | "Groups" }) {
  const heading = useRef<HTMLHeadingElement>(null);
  useLayoutEffect(() => {
    document.title = `${visible(title)} · Strandline`;
    if (!isFirstPage) heading.current?.focus();
    isFirstPage = false;
    scrollTo(0, 0);
  }, [title]);
  return (
    <>
      <header class="page-head">
        <div>
          <div class="title">
            {parent && <a href={`#/${parent.toLowerCase()}`}>{parent}</a>}
            <h1 ref={heading} tabIndex={-1}>
              <Text value={title} />
            </h1>
          </div>
          <div class="row muted">{about}</div>
        </div>
        <div class="row">{actions}</div>
      </header>
      {children}
    </>
  );
}

export function Card({ title, about, actions, children }: Titled) {
  return (
    <section class="card" aria-label={title}>
      <header>
        <div>
          <h2>{title}</h2>
          {about && <p class="muted small">{about}</p>}
        </div>
        {actions && <div class="row">{actions}</div>}
      </header>
      {children}
    </section>
  );
}

/** One figure in a `<dl class="stats">`. */
export function Stat({ label, value, children }: RenderableProps<{ label: string; value: string }>) {
  return (
    <div class="stat">
      <dt>{label}</dt>
      <dd class="figure">{value}</dd>
      {children && <dd class="muted small">{children}</dd>}
    </div>
  );
}

export function Badge({ tone, children }: RenderableProps<{ tone?: Tone }>) {
  return <span class={`badge ${tone ?? ""}`}>{children}</span>;
}

export function Note({ tone, children }: RenderableProps<{ tone: Tone }>) {
  return (
    <div class={`note ${tone}`} role={tone === "critical" ? "alert" : "status"}>
      <Icon name={tone} />
      <div>{children}</div>
    </div>
  );
}

export function Empty({ icon, title, children }: RenderableProps<{ icon: IconName; title: string }>) {
  return (
    <div class="empty">
      <Icon name={icon} />
      <strong>{title}</strong>
      {children}
    </div>
  );
}

/** A bar of parts, each a colour's class and a size. The figures must also be present as text. */
export function Meter({ parts, total }: { parts: [string, number][]; total: number }) {
  return (
    <div class="meter" aria-hidden="true">
      {parts.map(([colour, size]) => size > 0 && <span class={colour} style={{ width: `${(100 * size) / total}%` }} />)}
    </div>
  );
}
