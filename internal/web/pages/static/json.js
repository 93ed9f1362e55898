// This script colours and folds JSON. It splits the text into tokens and never converts them, so large numbers,
// repeated names and escapes stay as they were written. A token reaches the page only as a text node.
/* exported jsonTokens, jsonLine, jsonTree */
"use strict";

// maxFoldDepth bounds the nesting of elements. Deeper objects and arrays stay on one line.
const maxFoldDepth = 16;

const isOpening = token => token.text === "{" || token.text === "[";
const isClosing = token => token.text === "}" || token.text === "]";

// jsonTokens splits an object or an array into tokens that add up to the text. It returns null for other text.
// If isCut, the text is only a beginning, and may end within a token.
function jsonTokens(text, isCut) {
  if (!/^\s*[{[]/.test(text) || !isCut && !isValidJSON(text)) return null;
  const pattern = /(?<space>\s+)|(?<string>"(?:[^"\\]|\\.)*(?:"|\\?$))|(?<number>-?\d[\d.eE+-]*)|(?<literal>true|false|null)|(?<mark>[{}[\],:])|(?<rest>[-a-z]{1,4}$)/sy;
  const tokens = [];
  let previous = null; // the last token that is no space
  while (pattern.lastIndex < text.length) {
    const match = pattern.exec(text);
    if (!match) return null;
    const token = {kind: Object.keys(match.groups).find(kind => match.groups[kind]), text: match[0]};
    if (token.text === ":" && previous.kind === "string") previous.kind = "name";
    if (token.kind !== "space") previous = token;
    tokens.push(token);
  }
  return tokens;
}

function isValidJSON(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function newSpan(className, ...children) {
  const span = document.createElement("span");
  span.className = className;
  span.append(...children);
  return span;
}

function tokenNode({kind, text}) {
  return ["name", "string", "number", "literal"].includes(kind) ? newSpan("json-" + kind, text) : text;
}

// jsonLine returns the coloured text, as it is.
function jsonLine(tokens) {
  const line = newSpan("json-text");
  for (const token of tokens) line.append(tokenNode(token));
  return line;
}

// newFoldButton returns a button without text, so that copied JSON stays valid. The style sheet draws it.
function newFoldButton(label, isOpen) {
  const button = document.createElement("button");
  button.type = "button";
  button.className = "fold";
  button.ariaLabel = label;
  button.ariaExpanded = isOpen;
  return button;
}

// jsonTree returns the coloured text with one member to a line, and a button for each object and array.
function jsonTree(allTokens) {
  const tokens = allTokens.filter(token => token.kind !== "space");
  const newLine = parent => parent.appendChild(newSpan("json-line"));
  const tree = newSpan("json-tree");
  const opened = []; // for each open bracket, the element of its members, or null if they stay on its line
  let line = newLine(tree);
  tokens.forEach((token, i) => {
    if (isClosing(token)) line = opened.pop()?.parentElement ?? line;
    line.append(tokenNode(token));
    if (token.text === ":") line.append(" ");
    if (token.text === "," && opened.at(-1)) line = newLine(opened.at(-1));
    if (!isOpening(token)) return;

    const isEmpty = i + 1 === tokens.length || isClosing(tokens[i + 1]);
    const members = isEmpty || opened.length >= maxFoldDepth ? null : newSpan("json-members");
    opened.push(members);
    if (!members) return;
    const button = newFoldButton(token.text === "{" ? "Object" : "Array", true);
    button.onclick = () => {
      members.hidden = !members.hidden;
      button.ariaExpanded = !members.hidden;
    };
    line.append(button, members);
    line = newLine(members);
  });
  return tree;
}
