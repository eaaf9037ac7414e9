using Grpc.Core;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;

namespace RaftKv.Etcd.Users;

/// <summary>Gives users a token for their password.</summary>
internal sealed class SignIn(AuthStore auth, ITokens tokens)
{
    /// <exception cref="RpcException">Users do not count, or the password is not the user's.</exception>
    public async Task<string> IssueAsync(string name, string password, CancellationToken cancellationToken)
    {
        AuthData data = auth.Current;
        if (!data.Enabled)
            throw EtcdStatus.AuthNotEnabled.Error();
        User user = AuthStore.FindUser(data, name) ?? throw EtcdStatus.AuthFailed.Error();
        if (user.Options?.NoPassword == true)
            throw EtcdStatus.PasswordForNone.Error();
        string hash = user.Password.ToStringUtf8();
        // It is slow on purpose.
        if (!await Task.Run(() => BCrypt.Net.BCrypt.Verify(password, hash), cancellationToken).ConfigureAwait(false))
            throw EtcdStatus.AuthFailed.Error();
        return tokens.Issue(data, name);
    }
}
