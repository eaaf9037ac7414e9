namespace RaftKv.WebConsole;

/// <summary>The confidential keys that the console hides from unauthorized users.</summary>
/// <param name="store">The store.</param>
/// <param name="confidentialPrefixes">The prefixes that this application has marked.</param>
internal sealed class HiddenKeyPolicy(KeyValueStore store, IReadOnlyList<string> confidentialPrefixes)
{
    // The default prefix of the data protection keys. It is always hidden, because another application of the cluster may use it.
    private const string DataProtectionPrefix = "data-protection/";

    public ConfidentialKeyRanges HiddenRanges { get; } = new([.. confidentialPrefixes, DataProtectionPrefix]);

    /// <summary>Whether a backup may contain confidential keys.</summary>
    public async ValueTask<bool> BackupMayContainHiddenKeysAsync(CancellationToken cancellationToken) =>
        confidentialPrefixes.Count > 0
            || await store.CountAsync(KeyRange.Prefix(DataProtectionPrefix), null, cancellationToken).ConfigureAwait(false) > 0;
}
