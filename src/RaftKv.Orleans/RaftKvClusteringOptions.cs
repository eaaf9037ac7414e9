namespace Orleans.Configuration;

/// <summary>Options for the membership table and the gateway list. Silos and clients must use the same key prefix.</summary>
public sealed class RaftKvClusteringOptions : RaftKvProviderOptions;
