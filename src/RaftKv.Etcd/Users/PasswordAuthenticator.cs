using System.Diagnostics.CodeAnalysis;
using Grpc.Core;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;

namespace RaftKv.Etcd.Users;

/// <summary>Verifies a user's password and issues a token.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A semaphore whose wait handle is never used holds nothing.")]
internal sealed class PasswordAuthenticator(AuthStore authStore, IAuthTokenProvider tokenProvider)
{
    // bcrypt is slow by design, and anyone may ask for it. Other calls keep the remaining cores.
    private readonly SemaphoreSlim _checkPermits = new(Math.Max(1, Environment.ProcessorCount / 2));

    /// <exception cref="RpcException">Authentication is disabled, or the name or password is wrong.</exception>
    public async Task<string> IssueTokenAsync(string name, string password, CancellationToken cancellationToken)
    {
        string hash = FindPasswordHash(authStore.Current, name);
        bool isCorrect = !NewPasswordValidator.HashesAsEmpty(password) && await VerifyAsync(password, hash, cancellationToken).ConfigureAwait(false);
        // Users and roles may have changed during the check, and a JWT with their earlier revision would be rejected.
        AuthData data = authStore.Current;
        return isCorrect && FindPasswordHash(data, name) == hash ? tokenProvider.Issue(data, name) : throw EtcdErrorStatus.AuthFailed.ToException();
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

    private static string FindPasswordHash(AuthData data, string name)
    {
        if (!data.Enabled)
            throw EtcdErrorStatus.AuthNotEnabled.ToException();
        User user = AuthStore.FindUser(data, name) ?? throw EtcdErrorStatus.AuthFailed.ToException();
        return user.Options?.NoPassword == true ? throw EtcdErrorStatus.NoPasswordUser.ToException() : user.Password.ToStringUtf8();
    }

    private async Task<bool> VerifyAsync(string password, string hash, CancellationToken cancellationToken)
    {
        await _checkPermits.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            return await Task.Run(() => Matches(password, hash), cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _checkPermits.Release();
        }
    }
}
