using RaftKv.Etcd.Wire.Stored;

namespace RaftKv.Etcd.Users;

/// <summary>Issues and verifies authentication tokens.</summary>
internal interface IAuthTokenProvider
{
    /// <summary>Issues a token for a user whose password was verified.</summary>
    string Issue(AuthData data, string user);

    /// <summary>Returns the token's user, or null if the token is invalid or expired.</summary>
    TokenUser? ResolveUser(AuthData data, string token);

    /// <summary>Whether a token that <see cref="ResolveUser"/> rejects is authentic, and has merely expired.</summary>
    bool IsAuthenticButExpired(AuthData data, string token);
}

/// <summary>The user of a valid token.</summary>
/// <param name="Name">The user's name.</param>
/// <param name="IsOutdated">Whether the token is a JWT from before a change of users or roles. As in etcd, it gives no access to keys.</param>
internal readonly record struct TokenUser(string Name, bool IsOutdated = false);
