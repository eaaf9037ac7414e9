namespace RaftKv.Storage.Mvcc;

/// <summary>The store's format versions, which differ in where versions and their values are stored.</summary>
internal static class StoreFormatVersion
{
    /// <summary>A replaced version is stored in the history tree, next to its key's other versions.</summary>
    public const int PreviousVersionsInHistory = 2;

    /// <summary>A replaced version is stored with the change that replaced it.</summary>
    public const int EmbeddedPreviousVersions = 3;

    /// <summary>A key's newest version may be buffered outside its leaf; see <see cref="BufferedVersionWriter"/>.</summary>
    public const int BufferedVersions = 4;

    /// <summary>A value that does not fit its cell may be compressed, and may share pages with other values.</summary>
    public const int PackedValues = Pages.MetaPage.PackedValuesFormatVersion;
}
