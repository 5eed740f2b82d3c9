// Runs in the browser, whose encoders make the photos and the video of `page_photos`. Each function returns a data URL.

window.camera = (() => {
    const url = (...parts) =>
        new Promise((done) => Object.assign(new FileReader(), { onload: ({ target }) => done(target.result) }).readAsDataURL(new Blob(parts)));

    /** Blue above green, with the grain that gives a photo its size. */
    function scene(width, height) {
        const canvas = Object.assign(document.createElement("canvas"), { width, height });
        const image = new ImageData(width, height);
        const pixels = new Uint32Array(image.data.buffer);
        for (let at = 0; at < pixels.length; at += 1) pixels[at] = (at < pixels.length / 2 ? 0xffd08040 : 0xff309040) + 0x010101 * Math.floor(Math.random() * 20);
        canvas.getContext("2d").putImageData(image, 0, 0);
        return canvas;
    }

    const jpeg = (width, height) => new Promise((done) => scene(width, height).toBlob(done, "image/jpeg", 0.9));

    return {
        plain: async () => url(await jpeg(1600, 1200)),

        /** Twelve megapixels with a thumbnail. The camera was turned, so blue belongs on the right. */
        async turned() {
            const [photo, thumbnail] = [await jpeg(4000, 3000), await jpeg(160, 120)];
            const words = [
                [0xffd8, 0xffe1, 64 + thumbnail.size, 0x4578, 0x6966, 0], // JPEG's EXIF segment
                [0x4d4d, 42, 0, 8], // TIFF's header
                [1, 0x112, 3, 0, 1, 6, 0, 0, 26], // the orientation
                [2, 0x201, 4, 0, 1, 0, 56, 0x202, 4, 0, 1, 0, thumbnail.size, 0, 0], // the thumbnail's position and length
            ];
            return url(new Uint8Array(words.flat().flatMap((word) => [word >> 8, word & 255])), thumbnail, photo.slice(2));
        },

        async video() {
            const canvas = scene(320, 240);
            const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: "video/webm" });
            const frames = setInterval(() => canvas.getContext("2d").drawImage(scene(320, 240), 0, 0), 50);
            const parts = [];
            recorder.ondataavailable = ({ data }) => {
                parts.push(data);
                if (new Blob(parts).size > 20_000) recorder.stop();
            };
            recorder.start(300);
            await new Promise((done) => (recorder.onstop = done));
            clearInterval(frames);
            return url(...parts);
        },
    };
})();
