using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Reads named blobs, which are stored separately from the keys and have no revisions or history.</summary>
internal static class BlobIndex
{
    public static byte[]? Get(VersionReader versions, ReadOnlySpan<byte> name)
    {
        versions.Reader.Pin();
        try
        {
            PagePointer root = versions.Trees[MvccTree.Blobs].Root;
            if (!TreeReader.TryGet(versions.Reader, root, name, out ReadOnlySpan<byte> value, out bool isRun))
                return null;
            return Copy(versions, value, isRun);
        }
        finally
        {
            versions.Reader.Unpin();
        }
    }

    public static IReadOnlyList<NamedBlob> List(VersionReader versions, ReadOnlySpan<byte> prefix, ReadOnlySpan<byte> after, int blobsMax)
    {
        List<NamedBlob> blobs = [];
        bool isFirst = after.SequenceCompareTo(prefix) < 0;
        versions.Reader.Pin();
        try
        {
            TreeCursor cursor = new(versions.Reader, versions.Trees[MvccTree.Blobs].Root);
            for (bool found = cursor.SeekAtLeast(isFirst ? prefix : after); found && blobs.Count < blobsMax; found = cursor.MoveNext())
            {
                byte[] name = cursor.CopyKey();
                if (!name.AsSpan().StartsWith(prefix))
                    break;
                if (isFirst || !after.SequenceEqual(name))
                    blobs.Add(new NamedBlob(name, Copy(versions, cursor.Value, cursor.IsRun)));
            }
            return blobs;
        }
        finally
        {
            versions.Reader.Unpin();
        }
    }

    private static byte[] Copy(VersionReader versions, ReadOnlySpan<byte> value, bool isRun)
    {
        var record = new VersionRecord { Value = value, IsRun = isRun };
        var blob = new byte[record.ValueLength];
        record.CopyValue(versions.Reader, versions.Trees, blob);
        return blob;
    }
}
