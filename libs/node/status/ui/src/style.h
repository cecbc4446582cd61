#pragma once

#include "html.h"

namespace truss::ui {

/// The style sheet. It uses the Okabe-Ito palette, which is safe for color-blind readers.
/// Everything that a color indicates is also shown by a symbol and in words.
inline constexpr Markup kStyle = R"(<style>
:root{color-scheme:light dark;--page:#f6f6f3;--card:#fff;--ink:#20242a;--soft:#5d6570;--line:#e2e3de;--s0:#0072b2;--s1:#56b4e9;
--s2:#e69f00;--s3:#009e73;--s4:#cc79a7;--stop:#b3400a;--stopbg:#fdeee6;--danger:#8a5f00;--dangerbg:#fff6df;--notebg:#eaf3fa;--fine:#00775a}
@media(prefers-color-scheme:dark){:root{--page:#15181c;--card:#1e2227;--ink:#e7e9ec;--soft:#a2abb6;--line:#30353c;--s0:#4da3dc;--s1:#8fd0f5;
--s2:#f0b429;--s3:#2fc79b;--s4:#e0a3c4;--stop:#ff9a66;--stopbg:#3a241a;--danger:#f3c34d;--dangerbg:#332b16;--notebg:#1b2a36;--fine:#4fd3ac}}
*{box-sizing:border-box}
body{margin:0 auto;max-width:72rem;padding:1.25rem 1rem 3rem;background:var(--page);color:var(--ink);font:16px/1.45 system-ui,sans-serif;
font-variant-numeric:tabular-nums}
h1{font-size:1.5rem;margin:0}h2{font-size:1.05rem;margin:0 0 .6rem}h3{font-size:1rem;margin:0}p{margin:.25rem 0}
header{display:flex;flex-wrap:wrap;gap:.25rem 1.5rem;align-items:baseline;margin-bottom:1rem}
.soft,dt,th{color:var(--soft);font-weight:400;font-size:.875rem}
main{display:grid;grid-template-columns:repeat(12,1fr);gap:1rem}
section{grid-column:span 6;min-width:0;background:var(--card);border:1px solid var(--line);border-radius:.6rem;padding:1rem 1.1rem}
section.wide{grid-column:1/-1}
.find{grid-column:1/-1;min-width:0;overflow-wrap:anywhere;border-radius:.6rem;padding:.8rem 1.1rem;border-left:.4rem solid;background:var(--notebg);border-color:var(--s0)}
.find.stop{background:var(--stopbg);border-color:var(--stop)}.find.danger{background:var(--dangerbg);border-color:var(--danger)}
.find.fine{background:none;border:0;padding:0 0 .2rem;color:var(--fine);font-weight:600}
#old{display:none;position:sticky;top:0;z-index:1;margin-bottom:1rem;padding:.8rem 1.1rem;border-radius:.6rem;background:var(--stop);color:var(--page)}
.old #old{display:block}.old main{filter:grayscale(1);opacity:.75}.old .fine{display:none}.unknown{grid-column:1/-1;margin:-.6rem 0 0}
.sign{display:inline-block;width:1.4em;font-weight:700}.stop .sign{color:var(--stop)}.danger .sign{color:var(--danger)}
code{display:block;width:fit-content;max-width:100%;overflow-x:auto;margin:.35rem 0 0;padding:.15rem .5rem;border-radius:.3rem;background:var(--page);
border:1px solid var(--line);font:.85rem/1.5 ui-monospace,monospace}
.scroll{overflow-x:auto}table{width:100%;border-collapse:collapse}th{text-align:left}td,th{padding:.35rem .75rem .35rem 0;border-top:1px solid var(--line);
vertical-align:top}tr:first-child th{border:0}.num{text-align:right;white-space:nowrap}td bdi{overflow-wrap:anywhere}
dl{display:grid;grid-template-columns:1fr auto;gap:.3rem 1rem;margin:.6rem 0 0;align-items:baseline}dd{margin:0;text-align:right}
.big{font-size:1.6rem;font-weight:600;line-height:1.2}
svg.line{width:100%;height:3.75rem;margin-top:.5rem}svg.line polyline{fill:none;stroke:var(--s0);stroke-width:2;vector-effect:non-scaling-stroke}
svg.line polygon{fill:var(--s0);opacity:.13}svg.bar{width:100%;height:.75rem;border-radius:.3rem;margin:.4rem 0}.rest{fill:var(--line)}
.s0{fill:var(--s0)}.s1{fill:var(--s1)}.s2{fill:var(--s2)}.s3{fill:var(--s3)}.s4{fill:var(--s4)}
.key{width:.7rem;height:.7rem;margin-right:.4rem}.legend{display:flex;flex-wrap:wrap;gap:.1rem 1.2rem}
a{color:var(--s0)}footer{margin-top:1.2rem}
td:first-child{min-width:6.5rem}.role{white-space:nowrap}.members td bdi{overflow-wrap:break-word}.detail>bdi{display:inline-block;max-width:100%}.part{grid-column:1/-1;margin:.6rem 0 -.4rem;font-size:1.2rem}
.usage td,.members td{font-size:.875rem}.usage td:first-child{min-width:13rem}.usage .period th{padding-top:1rem;border-top:0}
.events{max-height:16rem;overflow-y:auto}.events td:first-child{white-space:nowrap;width:11rem}.events tr:first-child td{border:0}
@media(max-width:48rem){section{grid-column:1/-1}body{padding:1rem .7rem 2rem}main{column-gap:0}td,th{padding-right:.5rem}
.events td:first-child{white-space:normal;width:6.5rem}}
@media(max-width:68rem){.members,.members tbody{display:block}.members tr{display:flex;flex-wrap:wrap;gap:0 1rem;border-top:1px solid var(--line);padding:.35rem 0}
.members tr:first-child{display:none}.members tr:nth-child(2){border:0}.members td{border:0;padding:0}.members td:first-child{flex-basis:100%;min-width:0}
.members td[data-name]::before{content:attr(data-name) " ";color:var(--soft);font-size:.875rem}}
</style>)";

}  // namespace truss::ui
