using System.Text;
using Microsoft.Win32.SafeHandles;

namespace RaftKv.EtcdFiles;

/// <summary>Recognizes compressed files and archives, so that a snapshot inside one is not reported as damaged.</summary>
internal static class PackedFileDetector
{
    private const int TarHeaderBytes = 512;

    private static readonly Range TarChecksumField = 148..156;

    /// <param name="file">The open file. Its position does not change.</param>
    /// <param name="name">What the message calls the file.</param>
    /// <exception cref="EtcdFileException">The file is compressed, or is an archive.</exception>
    public static void ThrowIfPacked(SafeFileHandle file, string name)
    {
        Span<byte> start = stackalloc byte[TarHeaderBytes];
        if (Describe(start[..RandomAccess.Read(file, start, 0)]) is { } description)
            throw new EtcdFileException(name, $"is {description}; unpack it, and specify the unpacked file.");
    }

    private static string? Describe(ReadOnlySpan<byte> start) => start switch
    {
        [0x1F, 0x8B, 0x08, ..] => "compressed with gzip",
        [0x28, 0xB5, 0x2F, 0xFD, ..] => "compressed with zstd",
        [0x04, 0x22, 0x4D, 0x18, ..] => "compressed with lz4",
        [0xFD, (byte)'7', (byte)'z', (byte)'X', (byte)'Z', 0, ..] => "compressed with xz",
        [(byte)'B', (byte)'Z', (byte)'h', >= (byte)'1' and <= (byte)'9', ..] => "compressed with bzip2",
        [(byte)'P', (byte)'K', 3, 4, ..] => "a zip archive",
        [(byte)'7', (byte)'z', 0xBC, 0xAF, 0x27, 0x1C, ..] => "a 7z archive",
        _ => IsTarHeader(start) ? "a tar archive" : null,
    };

    // All variants of tar begin with a header that has the sum of its bytes in octal. That field itself counts as spaces.
    private static bool IsTarHeader(ReadOnlySpan<byte> start)
    {
        if (start.Length < TarHeaderBytes)
            return false;
        byte[] header = start.ToArray();
        header.AsSpan(TarChecksumField).Fill((byte)' ');
        string storedSum = Encoding.ASCII.GetString(start[TarChecksumField]).Trim(' ', '\0').TrimStart('0');
        return storedSum == Convert.ToString(header.Sum(static value => value), 8);
    }
}
