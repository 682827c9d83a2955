// Saves data that the page already has as a file.

/**
 * @param {string} name
 * @param {Blob} file
 */
export function saveFile(name, file) {
  const anchor = document.createElement('a');
  anchor.href = URL.createObjectURL(file);
  anchor.download = name;
  anchor.click();
  setTimeout(() => URL.revokeObjectURL(anchor.href), 60000);
}
