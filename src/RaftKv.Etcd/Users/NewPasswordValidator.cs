using System.Globalization;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using RaftKv.Etcd.Errors;

namespace RaftKv.Etcd.Users;

/// <summary>Refuses a new password whose hash would also admit a password that its owner did not choose.</summary>
/// <remarks>These checks run before a change is proposed. Logins skip them, so stored passwords keep working, except the empty one.</remarks>
internal static class NewPasswordValidator
{
    // bcrypt ignores all further bytes.
    private const int PasswordBytesMax = 72;

    // The client chooses a hash's cost, and verifying it cannot be canceled. This cost takes about a second, and the highest takes days.
    private const int VerifiedCostMax = 14;

    /// <exception cref="RpcException">bcrypt would ignore a part of the password.</exception>
    public static void RequireFullyHashed(string password)
    {
        if (Encoding.UTF8.GetByteCount(password) > PasswordBytesMax)
            throw EtcdErrorStatus.PasswordTooLong.ToException();
        // bcrypt repeats the password with a NUL after each copy. So "a\0a" has the hash of "a", and "\0" has that of the empty password.
        if (password.Contains('\0', StringComparison.Ordinal))
            throw EtcdErrorStatus.PasswordHasNul.ToException();
    }

    /// <summary>Whether a password matches the hash of the empty password, which an unset variable leaves behind. It never logs in.</summary>
    public static bool HashesAsEmpty(string password) => password.Take(PasswordBytesMax).All(static character => character == '\0');

    /// <summary>Whether a hash is that of the empty password. A hash that is too expensive to verify counts as another.</summary>
    public static async Task<bool> IsHashOfEmptyAsync(ByteString passwordHash)
    {
        string hash = passwordHash.ToStringUtf8();
        return hash.Split('$') is ["", _, var costText, ..] && int.TryParse(costText, CultureInfo.InvariantCulture, out int cost)
            && cost <= VerifiedCostMax && await Task.Run(() => PasswordAuthenticator.Matches("", hash)).ConfigureAwait(false);
    }

    /// <exception cref="RpcException">The request has no password, or its hash is that of the empty password.</exception>
    public static async Task RequireNotEmptyAsync(string password, string hashedPassword)
    {
        if (hashedPassword.Length == 0)
        {
            if (password.Length == 0)
                throw EtcdErrorStatus.PasswordEmpty.ToException();
            return;
        }
        if (await IsHashOfEmptyAsync(AuthDataEditor.DecodeHash(hashedPassword)).ConfigureAwait(false))
            throw EtcdErrorStatus.PasswordHashOfEmpty.ToException();
    }
}
