using System.Buffers.Binary;
using RaftKv.Node.Discovery;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>
/// The file <c>binding</c>, which stores the bootstrap proposal that an empty node is bound to, and the addresses that it knew then.
/// </summary>
/// <remarks>
/// Magic ("RKBD") in 4 bytes, a <see cref="PeerDiscoveryReport"/>, and the CRC-32C of both. It is written under another name, flushed and renamed.
/// </remarks>
internal static class BootstrapProposalFile
{
    private const string FileName = "binding";
    private const string TemporaryFileName = "binding.new";

    private static ReadOnlySpan<byte> Magic => "RKBD"u8;

    public static void Write(IStorageDirectory directory, PeerDiscoveryReport report)
    {
        byte[] bytes = [.. Magic, .. PeerDiscoveryReportCodec.Encode(report), 0, 0, 0, 0];
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(^sizeof(uint)), Crc32C.Compute(bytes.AsSpan(..^sizeof(uint))));
        AtomicFileWriter.Write(directory, TemporaryFileName, FileName, bytes, overwrite: true);
    }

    public static bool Exists(IStorageDirectory directory) => directory.Exists(FileName);

    /// <summary>Returns null if the file does not exist.</summary>
    /// <exception cref="StorageCorruptException">The file is damaged.</exception>
    public static PeerDiscoveryReport? Read(IStorageDirectory directory)
    {
        if (!directory.Exists(FileName))
            return null;
        using IStorageFile file = directory.Open(FileName);
        byte[] bytes = new byte[Math.Min(file.Length, PeerDiscoveryReportCodec.ReportBytesMax)];
        file.ReadExactly(0, bytes);
        bool isIntact = bytes.Length >= Magic.Length + sizeof(uint) && bytes.AsSpan().StartsWith(Magic)
            && BinaryPrimitives.ReadUInt32LittleEndian(bytes.AsSpan(^sizeof(uint))) == Crc32C.Compute(bytes.AsSpan(..^sizeof(uint)));
        return (isIntact ? PeerDiscoveryReportCodec.Decode(bytes[Magic.Length..^sizeof(uint)]) : null)
            ?? throw new StorageCorruptException(
                Path.Combine(directory.Path, FileName), 0, "the list of initial members is damaged; delete the file");
    }
}
