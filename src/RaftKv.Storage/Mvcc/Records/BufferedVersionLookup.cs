using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Looks up buffered versions, which are not merged into their keys' leaves yet. See <see cref="BufferedVersionWriter"/>.</summary>
internal static class BufferedVersionLookup
{
    /// <summary>The size of the generation number that prefixes a buffered version's key.</summary>
    public const int GenerationPrefixBytes = sizeof(uint);

    /// <summary>Returns the approximate number of keys that have a buffered version. A result of 0 is exact.</summary>
    public static long EstimateBufferedKeyCount(TreeRoot[] trees) =>
        trees[MvccTreeId.BufferedKeys].EntryCount + trees[MvccTreeId.OlderBufferedKeys].EntryCount;

    /// <summary>Gets the stored bytes of a key's buffered version, if it has one. They are valid until the reader's access ends.</summary>
    public static bool TryGet(PageReader reader, TreeRoot[] trees, ReadOnlySpan<byte> key, out ReadOnlySpan<byte> versionBytes)
    {
        versionBytes = default;
        if (!TryGetGeneration(reader, trees, key, out ReadOnlySpan<byte> generation))
            return false;
        versionBytes = GetFromGeneration(reader, trees, key, generation);
        return true;
    }

    /// <summary>Gets the generation of a key's buffered version, if it has one. It is valid until the reader's access ends.</summary>
    public static bool TryGetGeneration(PageReader reader, TreeRoot[] trees, ReadOnlySpan<byte> key, out ReadOnlySpan<byte> generation) =>
        TreePointReader.TryGet(reader, trees[MvccTreeId.BufferedKeys].Root, key, out generation, out _)
            || TreePointReader.TryGet(reader, trees[MvccTreeId.OlderBufferedKeys].Root, key, out generation, out _);

    /// <summary>Returns a key's version from a generation that is known to contain it.</summary>
    public static ReadOnlySpan<byte> GetFromGeneration(PageReader reader, TreeRoot[] trees, ReadOnlySpan<byte> key, ReadOnlySpan<byte> generation)
    {
        Span<byte> treeKey = stackalloc byte[GenerationPrefixBytes + key.Length];
        generation.CopyTo(treeKey);
        key.CopyTo(treeKey[GenerationPrefixBytes..]);
        Invariant.Check(TreePointReader.TryGet(reader, trees[MvccTreeId.BufferedVersions].Root, treeKey, out ReadOnlySpan<byte> versionBytes, out _));
        return versionBytes;
    }
}
