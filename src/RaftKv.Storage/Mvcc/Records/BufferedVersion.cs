using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Looks up waiting versions, which are not merged into their keys' leaves yet. See <see cref="BufferedVersions"/>.</summary>
internal static class BufferedVersion
{
    /// <summary>The size of the generation number that prefixes a waiting version's key.</summary>
    public const int GenerationBytes = sizeof(uint);

    /// <summary>Returns the approximate number of keys that have a waiting version. A result of 0 is exact.</summary>
    public static long Count(TreeRoot[] trees) => trees[MvccTree.WaitingKeys].Count + trees[MvccTree.EarlyWaitingKeys].Count;

    /// <summary>Gets the stored bytes of a key's waiting version, if it has one. They are valid until the reader's access ends.</summary>
    public static bool TryGet(PageReader reader, TreeRoot[] trees, ReadOnlySpan<byte> key, out ReadOnlySpan<byte> version)
    {
        version = default;
        if (!TreeReader.TryGet(reader, trees[MvccTree.WaitingKeys].Root, key, out ReadOnlySpan<byte> generation, out _)
            && !TreeReader.TryGet(reader, trees[MvccTree.EarlyWaitingKeys].Root, key, out generation, out _))
            return false;
        version = Get(reader, trees, key, generation);
        return true;
    }

    /// <summary>Returns a key's version from a generation that is known to contain it.</summary>
    public static ReadOnlySpan<byte> Get(PageReader reader, TreeRoot[] trees, ReadOnlySpan<byte> key, ReadOnlySpan<byte> generation)
    {
        Span<byte> place = stackalloc byte[GenerationBytes + key.Length];
        generation.CopyTo(place);
        key.CopyTo(place[GenerationBytes..]);
        Invariant.Check(TreeReader.TryGet(reader, trees[MvccTree.BufferedVersions].Root, place, out ReadOnlySpan<byte> version, out _));
        return version;
    }
}
