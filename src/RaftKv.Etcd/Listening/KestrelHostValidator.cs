using System.Buffers;

namespace RaftKv.Etcd.Listening;

/// <summary>The rule by which Kestrel accepts the host of a request. Kestrel does not expose it, so a test compares the two.</summary>
internal static class KestrelHostValidator
{
    private const string ShortestIPv6Host = "[::1]";

    private static readonly SearchValues<byte> NameBytes =
        SearchValues.Create("!$&'()-._~0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"u8);

    private static readonly SearchValues<byte> IPv6Bytes = SearchValues.Create(".:0123456789ABCDEFabcdef"u8);

    /// <summary>Whether the text is empty, or is a name or an IPv6 address in brackets, optionally with a port.</summary>
    public static bool IsValid(ReadOnlySpan<byte> authority)
    {
        if (authority is [(byte)'[', ..])
        {
            int hostLength = authority[1..].IndexOfAnyExcept(IPv6Bytes) + 2;
            return hostLength >= ShortestIPv6Host.Length && authority[hostLength - 1] == ']'
                && (hostLength == authority.Length || IsPort(authority[hostLength..]));
        }
        int nameLength = authority.IndexOfAnyExcept(NameBytes);
        return nameLength < 0 || (nameLength > 0 && IsPort(authority[nameLength..]));
    }

    private static bool IsPort(ReadOnlySpan<byte> text) => text is [(byte)':', _, ..] && !text[1..].ContainsAnyExceptInRange((byte)'0', (byte)'9');
}
