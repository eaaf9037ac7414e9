using System.Globalization;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Tests.Wal;

/// <summary>
/// The LZ4 blocks that the first build wrote. Other encoders may validly find different matches, so byte-exact log comparisons use these blocks.
/// </summary>
internal sealed class GoldenBlocks : IBlockCodec
{
    /// <summary>One item per line: the content's length, the start of its SHA-256, and the block.</summary>
    public static IReadOnlyList<(int Length, string Hash, byte[] Block)> All { get; } =
    [
        .. File.ReadLines(Path.Combine(Path.GetDirectoryName(Here())!, "Golden", "lz4-blocks.txt")).Select(line => line.Split(' '))
            .Select(parts => (int.Parse(parts[0], CultureInfo.InvariantCulture), parts[1], Convert.FromBase64String(parts[2]))),
    ];

    public static string HashOf(ReadOnlySpan<byte> content) => Convert.ToHexString(SHA256.HashData(content))[..16];

    public int Compress(ReadOnlySpan<byte> source, Span<byte> destination)
    {
        string hash = HashOf(source);
        byte[] block = All.First(kept => kept.Hash == hash).Block;
        block.CopyTo(destination);
        return block.Length;
    }

    public bool TryDecompress(ReadOnlySpan<byte> source, Span<byte> destination) => Lz4BlockCodec.Instance.TryDecompress(source, destination);

    private static string Here([CallerFilePath] string path = "") => path;
}
