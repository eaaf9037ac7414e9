using System.Buffers.Binary;
using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Mvcc;

/// <summary>Like <see cref="OrderedChecksumCombiner"/>, but sorts in a temporary file, so that one pass is always enough.</summary>
/// <param name="directory">The directory for the file. Only one instance may use it at a time.</param>
/// <param name="memoryBytesMax">The memory for sorting.</param>
internal sealed class ExternalChecksumCombiner(IStorageDirectory directory, long memoryBytesMax) : IDisposable
{
    public const string FileName = "store.hash";

    // Merging takes memory for each run, so smaller runs would save none.
    private const int RunBytesMin = 256 << 10;
    private const int RunBytesMax = 256 << 20;

    // Each entry is a version without a value. Its key is the record's length and checksum.
    private readonly ExternalVersionSorter _sorter = new(directory, (int)Math.Clamp(memoryBytesMax, RunBytesMin, RunBytesMax), FileName);

    /// <inheritdoc cref="OrderedChecksumCombiner.Add"/>
    public void Add((long Revision, int SubRevision) position, int length, uint checksum)
    {
        Span<byte> key = stackalloc byte[sizeof(int) + sizeof(uint)];
        BinaryPrimitives.WriteInt32LittleEndian(key, length);
        BinaryPrimitives.WriteUInt32LittleEndian(key[sizeof(int)..], checksum);
        _sorter.Add(key, new VersionRecord { ModRevision = position.Revision, SubRevision = position.SubRevision });
    }

    /// <summary>Returns the checksum of all earlier data, extended with the records in revision order.</summary>
    public uint AppendToChecksum(uint checksum, Action? onProgress)
    {
        _sorter.Complete();
        for ((long, int) lastPosition = (long.MinValue, 0); _sorter.MoveNext(); lastPosition = _sorter.Version.Position)
        {
            onProgress?.Invoke();
            if (_sorter.Version.Position == lastPosition)
                continue;
            checksum = OrderedChecksumCombiner.Append(
                checksum, BinaryPrimitives.ReadInt32LittleEndian(_sorter.Key), BinaryPrimitives.ReadUInt32LittleEndian(_sorter.Key[sizeof(int)..]));
        }
        return checksum;
    }

    /// <inheritdoc cref="ExternalVersionSorter.DeleteFile"/>
    public void Dispose() => _sorter.DeleteFile();
}
