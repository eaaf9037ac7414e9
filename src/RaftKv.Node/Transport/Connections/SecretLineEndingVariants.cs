namespace RaftKv.Node.Transport;

/// <summary>
/// Lists the equivalent forms of a secret. A secret from a file usually ends in a line break, and the same secret in a variable does not.
/// </summary>
/// <remarks>
/// A member accepts every form, but its own proof uses the exact configured bytes, because members of release 0.1.0 accept nothing else.
/// </remarks>
internal static class SecretLineEndingVariants
{
    /// <summary>
    /// Returns the secret in four forms: as configured, without trailing line breaks, with one Unix line break, and with one Windows line break.
    /// </summary>
    public static IEnumerable<byte[]> Of(byte[] secret)
    {
        byte[] trimmedSecret = secret.AsSpan().TrimEnd("\r\n"u8).ToArray();
        return [secret, trimmedSecret, [.. trimmedSecret, .. "\n"u8], [.. trimmedSecret, .. "\r\n"u8]];
    }
}
