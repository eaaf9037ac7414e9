namespace RaftKv.Backups.Buckets;

/// <summary>One response to a request for a listing.</summary>
/// <param name="Keys">The objects' keys, in the service's order.</param>
/// <param name="Subfolders">The prefixes of the subfolders. They are not listed, but a page that has only these still makes progress.</param>
/// <param name="NextToken">The continuation token. Null or empty if there is none.</param>
/// <param name="IsTruncated">Whether the service reports that more follows.</param>
internal sealed record BucketPage(IReadOnlyList<string> Keys, IReadOnlyList<string> Subfolders, string? NextToken, bool IsTruncated);
