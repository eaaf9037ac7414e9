using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Security.Cryptography;
using Google.Protobuf;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;

namespace RaftKv.Etcd.Users;

/// <summary>
/// Tokens that are signed with a cluster secret, so that any member can verify them. A token becomes invalid when the user's password changes, when
/// authentication is disabled, or when it is idle for too long. Each member tracks the last use separately.
/// </summary>
internal sealed class HmacTokenProvider(TimeSpan timeToLive, TimeProvider time) : IAuthTokenProvider
{
    private const int TrackedTokensMax = 100_000;

    private readonly ConcurrentDictionary<string, DateTimeOffset> _lastUseTimeByToken = [];

    public string Issue(AuthData data, string user)
    {
        Token token = new() { User = user, IssuedAt = time.GetUtcNow().ToUnixTimeMilliseconds(), Stamp = PasswordFingerprint(data, user) };
        byte[] body = token.ToByteArray();
        return $"{Base64Url.EncodeToString(body)}.{Base64Url.EncodeToString(Sign(data, body))}";
    }

    public TokenUser? ResolveUser(AuthData data, string token)
    {
        if (VerifyAndParse(data, token) is not { } parsedToken || IsRevoked(data, parsedToken))
            return null;
        DateTimeOffset now = time.GetUtcNow();
        DateTimeOffset lastUsedAt = _lastUseTimeByToken.TryGetValue(token, out DateTimeOffset recordedUseTime)
            ? recordedUseTime
            : DateTimeOffset.FromUnixTimeMilliseconds(parsedToken.IssuedAt);
        if (now - lastUsedAt > timeToLive)
        {
            _lastUseTimeByToken.TryRemove(token, out _);
            return null;
        }
        // Bound the memory. After this, each token's idle time counts from when it was issued.
        if (_lastUseTimeByToken.Count > TrackedTokensMax)
            _lastUseTimeByToken.Clear();
        _lastUseTimeByToken[token] = now;
        return new TokenUser(parsedToken.User);
    }

    public bool IsAuthenticButExpired(AuthData data, string token) => VerifyAndParse(data, token) is { } parsedToken && !IsRevoked(data, parsedToken);

    private static bool IsRevoked(AuthData data, Token token) =>
        AuthStore.FindUser(data, token.User) is null || token.Stamp != PasswordFingerprint(data, token.User);

    private static Token? VerifyAndParse(AuthData data, string token)
    {
        string[] parts = token.Split('.');
        // No token is valid until the cluster has a secret.
        if (parts.Length != 2 || data.Secret.IsEmpty)
            return null;
        try
        {
            byte[] body = Base64Url.DecodeFromChars(parts[0]);
            return CryptographicOperations.FixedTimeEquals(Sign(data, body), Base64Url.DecodeFromChars(parts[1]))
                ? Token.Parser.ParseFrom(body)
                : null;
        }
        catch (Exception e) when (e is FormatException or InvalidProtocolBufferException)
        {
            return null;
        }
    }

    private static byte[] Sign(AuthData data, byte[] body) => HMACSHA256.HashData(data.Secret.Span, body);

    // The stamp changes with the password, which invalidates the user's tokens.
    private static ByteString PasswordFingerprint(AuthData data, string user) =>
        AuthStore.FindUser(data, user) is { } foundUser ? ByteString.CopyFrom(SHA256.HashData(foundUser.Password.Span), 0, 8) : ByteString.Empty;
}
