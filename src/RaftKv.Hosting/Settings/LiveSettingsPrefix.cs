namespace RaftKv.Hosting.Settings;

/// <summary>
/// Registers a prefix of live settings, which often hold passwords, so that the console hides them. It is not a <see cref="ConfidentialPrefix"/>,
/// because front ends read their settings through the etcd API.
/// </summary>
internal sealed record LiveSettingsPrefix(string Prefix, string? StoreKey);
