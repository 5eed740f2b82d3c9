// Finds the thumbnail that cameras put at the start of a JPEG file.

const [START, APP1, EXIF, LITTLE_ENDIAN] = [0xffd8, 0xffe1, 0x45786966, 0x4949];
const [ORIENTATION, THUMBNAIL_OFFSET, THUMBNAIL_LENGTH] = [0x112, 0x201, 0x202];
const [SHORT, FIELD_BYTES] = [3, 12];

/**
 * The thumbnail and the photo's orientation, from 1 to 8. None if they are missing or damaged.
 * @param {ArrayBuffer} head The start of a file.
 */
export function thumbnail(head) {
    const jpeg = new DataView(head);
    try {
        if (jpeg.getUint16(0) !== START) return undefined;
        let at = 2;
        while (jpeg.getUint16(at) !== APP1 || jpeg.getUint32(at + 4) !== EXIF) at += 2 + jpeg.getUint16(at + 2);
        const tiff = new DataView(head, at + 10);
        const photo = directory(tiff, 4);
        const { fields } = directory(tiff, photo.next);
        const [offset, length] = [fields.get(THUMBNAIL_OFFSET), fields.get(THUMBNAIL_LENGTH)];
        if (!offset || !length) return undefined;
        return { blob: new Blob([new Uint8Array(head, tiff.byteOffset + offset, length)]), orientation: photo.fields.get(ORIENTATION) ?? 1 };
    } catch {
        // An offset leads beyond the bytes.
        return undefined;
    }
}

/**
 * The numeric fields of a TIFF directory, and the position of the pointer to the next directory.
 * @param {DataView} tiff
 * @param {number} pointer The position of the pointer to this directory.
 */
function directory(tiff, pointer) {
    const isLittle = tiff.getUint16(0) === LITTLE_ENDIAN;
    const short = (/** @type {number} */ at) => tiff.getUint16(at, isLittle);
    const start = tiff.getUint32(pointer, isLittle);
    const next = start && start + 2 + short(start) * FIELD_BYTES;
    /** @type {Map<number, number>} */
    const fields = new Map();
    for (let at = start + 2; at < next; at += FIELD_BYTES) fields.set(short(at), short(at + 2) === SHORT ? short(at + 8) : tiff.getUint32(at + 8, isLittle));
    return { fields, next };
}
