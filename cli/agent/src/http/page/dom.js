// Builds elements, and brings the document up to date with them.

const $ = id => document.getElementById(id);

/** An element. Text is never read as markup. */
function make(name, attributes = {}, ...children) {
  const isDrawn = ["line", "circle", "text", "title", "g"].includes(name);
  const element = isDrawn
    ? document.createElementNS("http://www.w3.org/2000/svg", name) : document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...children);
  return element;
}

/**
 * Makes the children of `parent` equal to `wanted`. Existing nodes are reused, so that the reader's selection, focus and
 * scroll position survive. Nodes are matched by their `data-id`, or else by their order among the nodes of the same kind.
 */
function update(parent, wanted) {
  const identity = node => `${node.nodeName} ${node.dataset?.id}`;
  const spare = new Map();
  for (const node of parent.childNodes) {
    if (!spare.has(identity(node))) spare.set(identity(node), []);
    spare.get(identity(node)).push(node);
  }
  const nodes = wanted.map(model => {
    const node = spare.get(identity(model))?.shift() ?? model;
    if (!node.isEqualNode(model)) (node instanceof Text ? updateText : updateElement)(node, model);
    return node;
  });
  for (const node of [...spare.values()].flat()) node.remove();
  for (const [index, node] of nodes.entries()) {
    if (parent.childNodes[index] === node) continue;
    // Moving a selected row would clear the selection, so the rows before it are taken out, and inserted again later.
    if (getSelection().containsNode(node, true)) while (parent.childNodes[index] !== node) parent.childNodes[index].remove();
    else parent.insertBefore(node, parent.childNodes[index] ?? null);
  }
}

function updateElement(element, model) {
  for (const name of element.getAttributeNames()) if (!model.hasAttribute(name)) element.removeAttribute(name);
  for (const { name, value } of model.attributes) {
    // The content security policy forbids setting the attribute `style` directly.
    if (name === "style") element.style.cssText = value;
    else element.setAttribute(name, value);
  }
  update(element, [...model.childNodes]);
}

/** Keeps the common prefix, so that an address stays selected while the age after it changes. */
function updateText(text, { data }) {
  const old = text.data;
  let common = 0;
  while (common < data.length && old[common] === data[common]) common++;
  text.replaceData(common, old.length, data.slice(common));
}

const setText = (element, text) => update(element, [new Text(text)]);

/** The children of an element for a text of the node, which puts commands in backticks. */
const prose = text => text.split(/\B`([^`]+)`\B/).map((part, index) => index % 2 ? make("code", {}, part) : new Text(part));

/** Shows a text of the node, or hides the element if the text is empty. */
function setProse(element, text) {
  element.hidden = !text;
  update(element, text ? prose(text) : []);
}
