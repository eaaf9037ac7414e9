using RaftKv.Node;
using RaftKv.Storage.Disk;

namespace RaftKv.Machine;

/// <summary>Remembers where the last slice ended, also across a graceful restart. After a crash, replaying the log computes slices again.</summary>
/// <remarks>
/// Any bytes are a valid position, so the file needs neither a checksum nor a flush. It exists only while the store is closed, because a position
/// contains a key, which an erasure may have to remove.
/// </remarks>
internal sealed class AttestationCursor
{
    private const string FileName = "store.cursor";

    private volatile byte[] _nextSliceStart = [];

    public byte[] NextSliceStart { get => _nextSliceStart; set => _nextSliceStart = value; }

    public void LoadAndDelete(IStorageDirectory directory)
    {
        if (!directory.Exists(FileName))
            return;
        using (IStorageFile file = directory.Open(FileName))
        {
            byte[] position = new byte[file.Length <= SliceDigest.NextBytesMax ? file.Length : 0];
            file.ReadExactly(0, position);
            _nextSliceStart = position;
        }
        directory.Delete(FileName);
        directory.Flush();
    }

    /// <summary>Writes the file, unless the store is so small that a pass takes only a few slices.</summary>
    public void Save(IStorageDirectory directory, long storeBytes)
    {
        if (_nextSliceStart is not [_, ..] position || storeBytes < StoreSliceHasher.SliceBytes)
            return;
        using IStorageFile file = AtomicFileWriter.CreateTemporary(directory, FileName);
        file.Write(0, position);
    }
}
