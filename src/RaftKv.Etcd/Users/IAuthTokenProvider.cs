using RaftKv.Etcd.Wire.Stored;

namespace RaftKv.Etcd.Users;

/// <summary>Issues and verifies authentication tokens.</summary>
internal interface IAuthTokenProvider
{
    /// <summary>Issues a token for a user whose password was verified.</summary>
    string Issue(AuthData data, string user);

    /// <summary>Returns the token's user, or null if the token is invalid or expired.</summary>
    string? ResolveUser(AuthData data, string token);

    /// <summary>Whether a token that <see cref="ResolveUser"/> rejects is authentic, and has merely expired.</summary>
    bool IsAuthenticButExpired(AuthData data, string token);
}
