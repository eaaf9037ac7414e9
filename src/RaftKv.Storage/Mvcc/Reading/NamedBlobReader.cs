using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Reads named blobs, which are stored separately from the keys and have no revisions or history.</summary>
internal static class NamedBlobReader
{
    public static byte[]? Get(VersionReader versions, ReadOnlySpan<byte> name)
    {
        versions.Reader.Pin();
        try
        {
            PagePointer root = versions.Trees[MvccTreeId.Blobs].Root;
            if (!TreePointReader.TryGet(versions.Reader, root, name, out ReadOnlySpan<byte> value, out bool isOverflow))
                return null;
            return Copy(versions, value, isOverflow);
        }
        finally
        {
            versions.Reader.Unpin();
        }
    }

    public static IReadOnlyList<NamedBlob> List(VersionReader versions, ReadOnlySpan<byte> prefix, ReadOnlySpan<byte> afterName, int blobsMax)
    {
        List<NamedBlob> blobs = [];
        bool isFirstPage = afterName.SequenceCompareTo(prefix) < 0;
        versions.Reader.Pin();
        try
        {
            TreeCursor cursor = new(versions.Reader, versions.Trees[MvccTreeId.Blobs].Root);
            for (bool hasEntry = cursor.SeekAtLeast(isFirstPage ? prefix : afterName); hasEntry
                && blobs.Count < blobsMax; hasEntry = cursor.MoveNext())
            {
                byte[] name = cursor.CopyKey();
                if (!name.AsSpan().StartsWith(prefix))
                    break;
                if (isFirstPage || !afterName.SequenceEqual(name))
                    blobs.Add(new NamedBlob(name, Copy(versions, cursor.Value, cursor.IsValueOverflow)));
            }
            return blobs;
        }
        finally
        {
            versions.Reader.Unpin();
        }
    }

    private static byte[] Copy(VersionReader versions, ReadOnlySpan<byte> value, bool isOverflow)
    {
        var record = new VersionRecord { Value = value, IsValueOverflow = isOverflow };
        var blob = new byte[record.ValueLength];
        record.CopyValue(versions.Reader, versions.Trees, blob);
        return blob;
    }
}
