namespace RaftKv.Node.Transport;

/// <summary>A secret that is mounted from a file usually ends in a line break, and the same secret in a variable does not.</summary>
/// <remarks>
/// A member accepts every form, but still proves the exact bytes that it was given: members of release 0.1.0 accept nothing else.
/// </remarks>
internal static class SecretForms
{
    /// <summary>The secret as given, without its trailing line breaks, and with one Unix or Windows line break.</summary>
    public static IEnumerable<byte[]> Of(byte[] secret)
    {
        byte[] bare = secret.AsSpan().TrimEnd("\r\n"u8).ToArray();
        return [secret, bare, [.. bare, .. "\n"u8], [.. bare, .. "\r\n"u8]];
    }
}
