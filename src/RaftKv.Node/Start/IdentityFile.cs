using System.Buffers.Binary;
using System.Text;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>The file <c>identity</c> of a data directory.</summary>
/// <remarks>
/// <code>
/// offset  bytes  what
///      0      4  magic, 0x44494B52 ("RKID")
///      4      2  version of the data directory: 1, or 2 if the log is elsewhere
///      6      2  length of the cluster's name
///      8      8  node id
///     16      8  incarnation
///     24      n  the cluster's name in ASCII
///   24+n      1  version 2 only: 1 for the built-in log, 2 for a custom log store
///   25+n      8  version 2 only: the identity of the log in such a store, else 0
///   33+n      m  version 2 only: the log's directory in UTF-8
///    end      4  CRC-32C of everything before
/// </code>
/// The file is written under a temporary name, flushed and renamed, so it is either complete or absent. A crash during the first start
/// therefore leaves a directory that starts fresh. <c>identity.next</c> has the same format, and exists while the directory is being moved
/// to another cluster (<see cref="ForceNewClusterOperation"/>).
/// </remarks>
internal static class IdentityFile
{
    public const string FileName = "identity";

    public const string PendingFileName = "identity.next";

    public const string TemporaryFileName = "identity.new";

    private const uint Magic = 0x44494B52;
    private const ushort VersionWithoutLogLocation = 1;
    // A separate version, because builds that know only version 1 would start a new, empty log in the data directory.
    private const ushort VersionWithLogLocation = 2;
    private const int LogLocationHeaderBytes = 9;
    private const byte BuiltInLogKind = 1;
    private const byte CustomLogKind = 2;
    private const int FixedFieldsBytes = 24;
    private const int ChecksumBytes = 4;
    private const int FileBytesMax = 128 * 1024;

    /// <summary>Writes the identity of a directory that has none.</summary>
    public static void Create(IStorageDirectory directory, NodeIdentity identity) => Write(directory, identity, FileName);

    /// <summary>Rewrites the identity with a new log location.</summary>
    public static void Replace(IStorageDirectory directory, NodeIdentity identity) => Write(directory, identity, FileName, overwrite: true);

    /// <summary>Durably writes the identity that will replace the current one.</summary>
    public static void WritePending(IStorageDirectory directory, NodeIdentity nextIdentity) => Write(directory, nextIdentity, PendingFileName);

    /// <summary>Replaces the current identity with the pending one in <c>identity.next</c>.</summary>
    public static void CommitPending(IStorageDirectory directory)
    {
        directory.Rename(PendingFileName, FileName);
        directory.Flush();
    }

    /// <summary>Reads the identity of a directory; null when it has none yet.</summary>
    /// <exception cref="StorageCorruptException">The file is damaged.</exception>
    /// <exception cref="RaftKvException">The directory was written by a later version.</exception>
    public static NodeIdentity? Read(IStorageDirectory directory) => Read(directory, FileName);

    /// <summary>Reads the pending identity from <c>identity.next</c>. Returns null if there is none.</summary>
    /// <exception cref="StorageCorruptException">The file is damaged.</exception>
    /// <exception cref="RaftKvException">The directory was written by a later version.</exception>
    public static NodeIdentity? ReadPending(IStorageDirectory directory) => Read(directory, PendingFileName);

    /// <summary>Reads the pending identity, or else the current one.</summary>
    /// <inheritdoc cref="ReadPending"/>
    public static NodeIdentity? ReadLatest(IStorageDirectory directory) => ReadPending(directory) ?? Read(directory);

    /// <summary>Returns when the identity was written, in Unix seconds, or 0 if the directory is not on a real file system.</summary>
    public static long LastWriteUnixSeconds(IStorageDirectory directory) =>
        new FileInfo(Path.Combine(directory.Path, FileName)) is { Exists: true } file
            ? new DateTimeOffset(file.LastWriteTimeUtc).ToUnixTimeSeconds()
            : 0;

    private static void Write(IStorageDirectory directory, NodeIdentity identity, string fileName, bool overwrite = false) =>
        AtomicFileWriter.Write(directory, TemporaryFileName, fileName, Encode(identity), overwrite);

    private static NodeIdentity? Read(IStorageDirectory directory, string fileName)
    {
        if (!directory.Exists(fileName))
            return null;
        string path = Path.Combine(directory.Path, fileName);
        using IStorageFile file = directory.Open(fileName);
        if (file.Length is < FixedFieldsBytes + ChecksumBytes or > FileBytesMax)
            throw DamageError(path, 0, $"the identity file has an invalid length of {file.Length} bytes");
        byte[] bytes = new byte[file.Length];
        file.ReadExactly(0, bytes);
        return Decode(bytes, path);
    }

    private static StorageCorruptException DamageError(string path, long offset, string what) =>
        new(path, offset, $"{what}. Put back an intact copy of this file. If there is none, {NodeErrorFactory.ReplaceDirectoryAdvice}");

    private static byte[] Encode(NodeIdentity identity)
    {
        byte[] encodedLocation = identity.ExternalLogLocation is null ? [] : EncodeLocation(identity.ExternalLogLocation);
        byte[] bytes = [.. new byte[FixedFieldsBytes + identity.ClusterId.Length], .. encodedLocation, .. new byte[ChecksumBytes]];
        BinaryPrimitives.WriteUInt32LittleEndian(bytes, Magic);
        BinaryPrimitives.WriteUInt16LittleEndian(
            bytes.AsSpan(4), identity.ExternalLogLocation is null ? VersionWithoutLogLocation : VersionWithLogLocation);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(6), (ushort)identity.ClusterId.Length);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(8), identity.NodeId.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(16), identity.Incarnation);
        Encoding.ASCII.GetBytes(identity.ClusterId, bytes.AsSpan(FixedFieldsBytes));
        int contentBytes = bytes.Length - ChecksumBytes;
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(contentBytes), Crc32C.Compute(bytes.AsSpan(0, contentBytes)));
        return bytes;
    }

    private static NodeIdentity Decode(ReadOnlySpan<byte> bytes, string path)
    {
        ReadOnlySpan<byte> content = bytes[..^ChecksumBytes];
        if (BinaryPrimitives.ReadUInt32LittleEndian(bytes[^ChecksumBytes..]) != Crc32C.Compute(content))
            throw DamageError(path, 0, "the checksum of the identity file does not match");
        if (BinaryPrimitives.ReadUInt32LittleEndian(content) != Magic)
            throw DamageError(path, 0, "this is not an identity file");
        ushort version = BinaryPrimitives.ReadUInt16LittleEndian(content[4..]);
        if (version is not (VersionWithoutLogLocation or VersionWithLogLocation))
        {
            throw new RaftKvException($"The identity file {path} has format {version}, but this version reads up to format {VersionWithLogLocation}.",
                WriteOutcome.NotApplied) { Error = RaftKvError.WrongDirectory };
        }
        int clusterIdEnd = FixedFieldsBytes + BinaryPrimitives.ReadUInt16LittleEndian(content[6..]);
        if (version == VersionWithoutLogLocation ? clusterIdEnd != content.Length : clusterIdEnd + LogLocationHeaderBytes > content.Length)
            throw DamageError(path, 6, "the length of the cluster name does not match the size of the file");
        return new NodeIdentity(
            Encoding.ASCII.GetString(content[FixedFieldsBytes..clusterIdEnd]),
            new NodeId(BinaryPrimitives.ReadInt64LittleEndian(content[8..])),
            BinaryPrimitives.ReadUInt64LittleEndian(content[16..]))
        {
            ExternalLogLocation = version == VersionWithoutLogLocation ? null : DecodeLocation(content[clusterIdEnd..]),
        };
    }

    private static byte[] EncodeLocation(LogLocation location)
    {
        byte[] bytes = [location.CustomStoreLogIdentity is null ? BuiltInLogKind : CustomLogKind,
            .. new byte[sizeof(long)], .. Encoding.UTF8.GetBytes(location.Path)];
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(1), location.CustomStoreLogIdentity ?? 0);
        return bytes;
    }

    private static LogLocation DecodeLocation(ReadOnlySpan<byte> bytes) => new(
        Encoding.UTF8.GetString(bytes[LogLocationHeaderBytes..]),
        bytes[0] == BuiltInLogKind ? null : BinaryPrimitives.ReadInt64LittleEndian(bytes[1..]));
}
