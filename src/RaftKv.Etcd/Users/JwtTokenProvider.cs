using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Wire.Stored;

namespace RaftKv.Etcd.Users;

/// <summary>JSON Web Tokens with etcd's claims (the user name, the auth revision and the expiry time), and a stamp of the password.</summary>
/// <remarks>
/// Microsoft.IdentityModel.JsonWebTokens is not used. It supports native AOT, but it rejects HS secrets shorter than the hash, which etcd clusters
/// use. It also lacks EdDSA, and the claims would still need custom checks. This class only splits the token, and .NET does all cryptography
/// (<see cref="JwtSigner"/>). Tests check the same tokens against etcd.
/// </remarks>
internal sealed class JwtTokenProvider(JwtOptions options, TimeProvider time) : IAuthTokenProvider
{
    private const string StampClaim = "stamp";

    private readonly JwtSigner _signer = new(options);

    public string Issue(AuthData data, string user)
    {
        JsonObject header = new() { ["alg"] = _signer.SigningMethod, ["typ"] = "JWT" };
        JsonObject claims = new()
        {
            ["exp"] = (time.GetUtcNow() + options.TimeToLive).ToUnixTimeSeconds(),
            ["revision"] = data.Revision,
            [StampClaim] = ComputeStamp(data, user),
            ["username"] = user,
        };
        string signingInput = $"{Encode(header)}.{Encode(claims)}";
        byte[] signature = _signer.Sign(Encoding.ASCII.GetBytes(signingInput)) ?? throw EtcdErrorStatus.InvalidToken.ToException();
        return $"{signingInput}.{Base64Url.EncodeToString(signature)}";
    }

    public TokenUser? ResolveUser(AuthData data, string token)
    {
        using JsonDocument? document = VerifyAndParse(token);
        if (document?.RootElement is not { ValueKind: JsonValueKind.Object } claims)
            return null;
        long now = time.GetUtcNow().ToUnixTimeSeconds();
        // A non-numeric claim is NaN, which fails every comparison.
        bool isValidNow = (ReadNumericClaim(claims, "exp") ?? double.PositiveInfinity) > now
            && Math.Floor(ReadNumericClaim(claims, "nbf") ?? now) <= now;
        if (!isValidNow || ReadNumericClaim(claims, "revision") is not (>= 0 and var revision)
            || !claims.TryGetProperty("username", out JsonElement user) || user.ValueKind != JsonValueKind.String)
            return null;
        TokenUser tokenUser = new(user.GetString()!, IsOutdated: revision < data.Revision);
        // Only the stamp shows that the user and the password are still the same. Without that proof, this error makes the client log in again.
        return !tokenUser.IsOutdated || (ComputeStamp(data, tokenUser.Name) is { } expected
            && claims.TryGetProperty(StampClaim, out JsonElement stamp) && stamp.ValueKind == JsonValueKind.String && stamp.ValueEquals(expected))
            ? tokenUser
            : throw EtcdErrorStatus.AuthRevisionOld.ToException();
    }

    public bool IsAuthenticButExpired(AuthData data, string token)
    {
        using JsonDocument? document = VerifyAndParse(token);
        return document?.RootElement is { ValueKind: JsonValueKind.Object } claims
            && ReadNumericClaim(claims, "exp") <= time.GetUtcNow().ToUnixTimeSeconds();
    }

    // The stamp changes with the password's salted hash, and with the cluster's secret, which is replaced when authentication is disabled.
    private static string? ComputeStamp(AuthData data, string user) => AuthStore.FindUser(data, user) is { } found
        ? Base64Url.EncodeToString(HMACSHA256.HashData(data.Secret.Span, found.Password.Span).AsSpan(0, 8))
        : null;

    // Returns the token's claims, or null if its signature is invalid.
    private JsonDocument? VerifyAndParse(string token)
    {
        if (token.Split('.') is not [var encodedHeader, var encodedClaims, var signature])
            return null;
        try
        {
            // Verify the signature before parsing anything. Always use the configured algorithm, never the one in the token's header.
            if (!_signer.Verify(Encoding.ASCII.GetBytes($"{encodedHeader}.{encodedClaims}"), Base64Url.DecodeFromChars(signature)))
                return null;
            using JsonDocument header = JsonDocument.Parse(Base64Url.DecodeFromChars(encodedHeader));
            return header.RootElement.TryGetProperty("alg", out JsonElement algorithm) && algorithm.ValueEquals(_signer.SigningMethod)
                ? JsonDocument.Parse(Base64Url.DecodeFromChars(encodedClaims))
                : null;
        }
        catch (Exception e) when (e is FormatException or JsonException or InvalidOperationException)
        {
            return null;
        }
    }

    // Returns null for a missing claim, and NaN for a non-numeric one.
    private static double? ReadNumericClaim(JsonElement claims, string name) => !claims.TryGetProperty(name, out JsonElement claim)
        ? null
        : claim.ValueKind == JsonValueKind.Number && claim.TryGetDouble(out double number) ? number : double.NaN;

    private static string Encode(JsonObject part) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(part.ToJsonString()));
}
