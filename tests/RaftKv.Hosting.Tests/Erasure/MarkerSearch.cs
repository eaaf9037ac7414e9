using System.Buffers.Binary;
using System.Text;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;
using RaftKv.Tests.Support;

namespace RaftKv.Hosting.Tests.Erasure;

/// <summary>Searches files for markers, as they are and after decompressing what docs/format.md says may be compressed.</summary>
internal static class MarkerSearch
{
    private const int PlainBytesMax = 8 << 20;

    /// <summary>Returns the names of the markers that the files hold. The files must be closed.</summary>
    public static SortedSet<string> Find(IReadOnlyDictionary<string, string> markers, params IEnumerable<string> files)
    {
        SortedSet<string> found = new(StringComparer.Ordinal);
        foreach (byte[] content in files.SelectMany(Contents))
            found.UnionWith(markers.Keys.Where(name => content.AsSpan().IndexOf(Encoding.ASCII.GetBytes(markers[name])) >= 0));
        return found;
    }

    public static string[] FilesIn(string folder) => Directory.GetFiles(folder, "*", SearchOption.AllDirectories);

    private static IEnumerable<byte[]> Contents(string file)
    {
        byte[] raw = File.ReadAllBytes(file);
        if (Path.GetFileName(file) == MvccStore.FileName)
            return [raw, ReadStore(raw)];
        if (file.Contains(".wal", StringComparison.Ordinal))
            return [raw, .. Blocks(raw, alignment: 8, storedAt: 8, plainAt: 24, headerBytes: 64)];
        byte[] content = raw.AsSpan().StartsWith("RKBK"u8) ? JoinFrames(raw) : raw;
        return [content, .. Blocks(content, alignment: 1, storedAt: 0, plainAt: 4, headerBytes: 16)];
    }

    // Tries every place as a header, so that it also finds the records of a file's earlier use.
    private static IEnumerable<byte[]> Blocks(byte[] bytes, int alignment, int storedAt, int plainAt, int headerBytes)
    {
        byte[] plain = new byte[PlainBytesMax];
        for (int at = 0; at + headerBytes < bytes.Length; at += alignment)
        {
            (int stored, int length) = (BitConverter.ToInt32(bytes, at + storedAt), BitConverter.ToInt32(bytes, at + plainAt));
            if (stored > 0 && stored < length && length <= PlainBytesMax && stored <= bytes.Length - at - headerBytes
                && Lz4BlockCodec.Instance.TryDecompress(bytes.AsSpan(at + headerBytes, stored), plain.AsSpan(0, length)))
            {
                yield return plain[..length];
            }
        }
    }

    private static byte[] JoinFrames(ReadOnlySpan<byte> file)
    {
        using MemoryStream content = new();
        for (file = file[8..]; BinaryPrimitives.ReadInt32LittleEndian(file) is > 0 and var length; file = file[(8 + length)..])
            content.Write(file.Slice(8, length));
        return content.ToArray();
    }

    private static byte[] ReadStore(byte[] file)
    {
        using TemporaryFolder folder = new();
        File.WriteAllBytes(Path.Combine(folder.Path, MvccStore.FileName), file);
        using IStorageDirectory directory = OsDirectory.Open(folder.Path);
        using MvccStore store = MvccStore.Open(directory, new MvccOptions());
        using MvccReadTransaction view = store.BeginRead();
        using MemoryStream content = new();
        view.ReadVersions((in version) =>
        {
            content.Write(version.Key);
            content.Write(version.Value);
        });
        foreach (NamedBlob blob in view.ListBlobs([], [], int.MaxValue))
            content.Write(blob.Value.Span);
        return content.ToArray();
    }
}
