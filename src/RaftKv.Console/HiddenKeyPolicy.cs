namespace RaftKv.WebConsole;

/// <summary>The confidential keys and live settings that the console hides from unauthorized users.</summary>
/// <param name="store">The store.</param>
/// <param name="confidentialPrefixes">The prefixes that this application has marked.</param>
/// <param name="settingsPrefixes">The prefixes of this application's live settings.</param>
internal sealed class HiddenKeyPolicy(KeyValueStore store, IReadOnlyList<string> confidentialPrefixes, IReadOnlyList<string> settingsPrefixes)
{
    private const string DataProtectionPrefix = ConfidentialKeyRanges.DataProtectionPrefix;

    public ConfidentialKeyRanges HiddenRanges { get; } = new([.. confidentialPrefixes, .. settingsPrefixes, DataProtectionPrefix]);

    /// <summary>The hidden keys whose names are secret too. A finding may name any other setting, as the health check does.</summary>
    public ConfidentialKeyRanges SecretNameRanges { get; } = new([.. confidentialPrefixes, DataProtectionPrefix]);

    /// <summary>Whether a backup may contain hidden keys.</summary>
    public async ValueTask<bool> BackupMayContainHiddenKeysAsync(CancellationToken cancellationToken) =>
        confidentialPrefixes.Count + settingsPrefixes.Count > 0
            || await store.CountAsync(KeyRange.Prefix(DataProtectionPrefix), null, cancellationToken).ConfigureAwait(false) > 0;
}
