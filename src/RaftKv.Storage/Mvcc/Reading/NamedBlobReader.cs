using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Reads named blobs, which are stored separately from the keys and have no revisions or history.</summary>
internal static class NamedBlobReader
{
    public static byte[]? Get(VersionReader versionReader, ReadOnlySpan<byte> name)
    {
        versionReader.PageReader.Pin();
        try
        {
            PagePointer root = versionReader.Trees[MvccTreeId.Blobs].Root;
            if (!TreePointReader.TryGet(versionReader.PageReader, root, name, out ReadOnlySpan<byte> value, out bool isOverflow))
                return null;
            return CopyBlobValue(versionReader, value, isOverflow);
        }
        finally
        {
            versionReader.PageReader.Unpin();
        }
    }

    public static bool Contains(VersionReader versionReader, ReadOnlySpan<byte> name)
    {
        versionReader.PageReader.Pin();
        try
        {
            return TreePointReader.TryGet(versionReader.PageReader, versionReader.Trees[MvccTreeId.Blobs].Root, name, out _, out _);
        }
        finally
        {
            versionReader.PageReader.Unpin();
        }
    }

    public static IReadOnlyList<NamedBlob> List(VersionReader versionReader, ReadOnlySpan<byte> prefix, ReadOnlySpan<byte> afterName, int blobsMax)
    {
        List<NamedBlob> blobs = [];
        bool isFirstPage = afterName.SequenceCompareTo(prefix) < 0;
        versionReader.PageReader.Pin();
        try
        {
            TreeCursor cursor = new(versionReader.PageReader, versionReader.Trees[MvccTreeId.Blobs].Root);
            for (bool hasEntry = cursor.SeekAtLeast(isFirstPage ? prefix : afterName); hasEntry
                && blobs.Count < blobsMax; hasEntry = cursor.MoveNext())
            {
                byte[] name = cursor.CopyKey();
                if (!name.AsSpan().StartsWith(prefix))
                    break;
                if (isFirstPage || !afterName.SequenceEqual(name))
                    blobs.Add(new NamedBlob(name, CopyBlobValue(versionReader, cursor.Value, cursor.IsValueOverflow)));
            }
            return blobs;
        }
        finally
        {
            versionReader.PageReader.Unpin();
        }
    }

    /// <summary>Converts the names with a prefix, in their order, without reading the blobs.</summary>
    public static List<T> SelectNames<T>(VersionReader versionReader, ReadOnlySpan<byte> prefix, Func<ReadOnlySpan<byte>, T> convert)
    {
        List<T> results = [];
        Span<byte> name = stackalloc byte[MvccStore.BlobNameBytesMax];
        versionReader.PageReader.Pin();
        try
        {
            TreeCursor cursor = new(versionReader.PageReader, versionReader.Trees[MvccTreeId.Blobs].Root);
            for (bool hasEntry = cursor.SeekAtLeast(prefix); hasEntry; hasEntry = cursor.MoveNext())
            {
                int length = cursor.CopyKey(name);
                if (!name[..length].StartsWith(prefix))
                    break;
                results.Add(convert(name[..length]));
            }
            return results;
        }
        finally
        {
            versionReader.PageReader.Unpin();
        }
    }

    private static byte[] CopyBlobValue(VersionReader versionReader, ReadOnlySpan<byte> value, bool isOverflow)
    {
        var record = new VersionRecord { Value = value, IsValueOverflow = isOverflow };
        var blob = new byte[record.ValueLength];
        record.CopyValue(versionReader.PageReader, versionReader.Trees, blob);
        return blob;
    }
}
