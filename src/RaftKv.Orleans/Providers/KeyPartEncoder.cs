using System.Net;
using System.Text;
using Orleans.Runtime;

namespace RaftKv.Orleans.Providers;

/// <summary>URL-encodes the parts of a key, so that none contains the separator. A grain ID is bytes, which need not be valid UTF-8.</summary>
internal static class KeyPartEncoder
{
    // The default encoding would map different invalid strings to the same key.
    private static readonly UTF8Encoding StrictUtf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    public static string Escape(string text) => Escape(StrictUtf8.GetBytes(text));

    public static string Escape(GrainId grainId) => $"{Escape(grainId.Type.AsSpan().ToArray())}/{Escape(grainId.Key.AsSpan().ToArray())}";

    public static string UnescapeToString(string part) => WebUtility.UrlDecode(part);

    public static GrainId UnescapeToGrainId(string type, string key) => new(new GrainType(Unescape(type)), new IdSpan(Unescape(key)));

    private static string Escape(byte[] bytes) => Encoding.ASCII.GetString(WebUtility.UrlEncodeToBytes(bytes, 0, bytes.Length));

    private static byte[] Unescape(string part) => WebUtility.UrlDecodeToBytes(Encoding.ASCII.GetBytes(part), 0, part.Length);
}
