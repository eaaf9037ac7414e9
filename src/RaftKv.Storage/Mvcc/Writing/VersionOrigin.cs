namespace RaftKv.Storage.Mvcc;

/// <summary>
/// What a put makes of a key that is not there: by default a new one. A version from another store may have had others before it, which are gone.
/// </summary>
/// <param name="CreateRevision">The revision that created the key; 0 for the put's own.</param>
/// <param name="VersionsBefore">How many versions there were since then.</param>
internal readonly record struct VersionOrigin(long CreateRevision, long VersionsBefore);
