using RaftKv.Storage;

namespace RaftKv;

/// <summary>The text of keys, also for the packages that cannot see <see cref="Utf8Text"/>.</summary>
internal static class KeyTextDecoder
{
    public static string Decode(ReadOnlySpan<byte> key) => Utf8Text.DecodeKey(key);

    public static bool HasEscapedBytes(string text) => Utf8Text.HasEscapedBytes(text);
}
