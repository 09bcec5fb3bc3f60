//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.InvalidKeyException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.interfaces.RSAKey;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads the PEM files that OpenSSL writes. The PEMDecoder of Java 25 is only a preview feature. */
final class Pem {
    private static final Pattern CERTIFICATE = Pattern.compile("(?s)-----BEGIN CERTIFICATE-----.*?"
        + "(?:-----END CERTIFICATE-----|\\z)");
    private static final Pattern KEY = Pattern.compile("-----BEGIN (RSA |EC )?PRIVATE KEY-----([\\w+/=\\s]*)-----END");
    private static final int SEQUENCE = 0x30;
    private static final int OCTET_STRING = 4;
    private static final byte[] VERSION_0 = {2, 1, 0};

    private Pem() {
    }

    /** Returns at least one certificate. A file without PEM certificates is read as DER. */
    static List<Certificate> certificates(byte[] file) throws CertificateException {
        StringBuilder blocks = new StringBuilder();
        CERTIFICATE.matcher(Wire.latin(file, 0, file.length)).results()
            .forEach(block -> blocks.append(block.group()).append('\n'));
        List<Certificate> found = new ArrayList<>(CertificateFactory.getInstance("X.509")
            .generateCertificates(new ByteArrayInputStream(blocks.isEmpty() ? file : Wire.latin(blocks.toString()))));
        if (found.isEmpty()) throw new CertificateException("no certificate was found");
        return found;
    }

    /** Returns the private key that belongs to a public key. It may be in PKCS #8, PKCS #1 or SEC 1 format. */
    static PrivateKey privateKey(byte[] file, PublicKey half) throws GeneralSecurityException {
        Matcher block = KEY.matcher(Wire.latin(file, 0, file.length));
        if (!block.find()) throw new InvalidKeyException("no unencrypted private key was found");
        byte[] der = Base64.getMimeDecoder().decode(block.group(2));
        if (block.group(1) != null) der = element(SEQUENCE, VERSION_0, algorithmOf(half), element(OCTET_STRING, der));
        PrivateKey key = KeyFactory.getInstance(half.getAlgorithm()).generatePrivate(new PKCS8EncodedKeySpec(der));
        if (!match(key, half)) throw new InvalidKeyException("the private key belongs to another certificate");
        return key;
    }

    private static boolean match(PrivateKey key, PublicKey half) throws GeneralSecurityException {
        if (key instanceof RSAKey rsa) return rsa.getModulus().equals(((RSAKey) half).getModulus());
        String algorithm = key.getAlgorithm();
        Signature signature = Signature.getInstance(algorithm.equals("EC") ? "SHA256withECDSA" : algorithm);
        signature.initSign(key);
        signature.update(VERSION_0);
        byte[] signed = signature.sign();
        signature.initVerify(half);
        signature.update(VERSION_0);
        return signature.verify(signed);
    }

    /** The AlgorithmIdentifier, which is the first element of a SubjectPublicKeyInfo and shorter than 128 bytes. */
    private static byte[] algorithmOf(PublicKey key) {
        byte[] info = key.getEncoded();
        int start = info[1] < 0 ? 2 + (info[1] & 0x7f) : 2;
        return Arrays.copyOfRange(info, start, start + 2 + (info[start + 1] & 0x7f));
    }

    /** Encodes a DER element of less than 64 KiB. */
    private static byte[] element(int tag, byte[]... parts) {
        ByteArrayOutputStream body = new ByteArrayOutputStream();
        for (byte[] part : parts) body.writeBytes(part);
        ByteBuffer out = ByteBuffer.allocate(4 + body.size()).put((byte) tag);
        if (body.size() > 255) out.put((byte) 0x82).put((byte) (body.size() >> 8));
        else if (body.size() > 127) out.put((byte) 0x81);
        out.put((byte) body.size()).put(body.toByteArray());
        return Arrays.copyOf(out.array(), out.position());
    }
}
