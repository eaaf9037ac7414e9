using Grpc.Core;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;

namespace RaftKv.Etcd.Users;

/// <summary>Verifies a user's password and issues a token.</summary>
internal sealed class PasswordAuthenticator(AuthStore authStore, IAuthTokenProvider tokenProvider)
{
    /// <exception cref="RpcException">Authentication is disabled, or the name or password is wrong.</exception>
    public async Task<string> IssueTokenAsync(string name, string password, CancellationToken cancellationToken)
    {
        AuthData data = authStore.Current;
        if (!data.Enabled)
            throw EtcdErrorStatus.AuthNotEnabled.ToException();
        User user = AuthStore.FindUser(data, name) ?? throw EtcdErrorStatus.AuthFailed.ToException();
        if (user.Options?.NoPassword == true)
            throw EtcdErrorStatus.NoPasswordUser.ToException();
        string hash = user.Password.ToStringUtf8();
        // bcrypt is slow by design, so it runs in a separate task.
        if (!await Task.Run(() => Matches(password, hash), cancellationToken).ConfigureAwait(false))
            throw EtcdErrorStatus.AuthFailed.ToException();
        return tokenProvider.Issue(data, name);
    }

    /// <summary>Whether a password has the given hash. This is slow by design.</summary>
    public static bool Matches(string password, string hash)
    {
        try
        {
            return BCrypt.Net.BCrypt.Verify(password, hash);
        }
        catch (Exception e) when (e is BCrypt.Net.SaltParseException or ArgumentException or FormatException or IndexOutOfRangeException)
        {
            // A client may store any bytes as hashedPassword. As in etcd, no password matches if they are not a bcrypt hash.
            return false;
        }
    }
}
