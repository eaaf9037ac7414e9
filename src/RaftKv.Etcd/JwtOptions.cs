namespace RaftKv.Etcd;

/// <summary>The settings for JSON Web Tokens, which other systems can also issue and verify.</summary>
public sealed class JwtOptions
{
    /// <summary>The signing algorithm: RS, PS, ES or HS with 256, 384 or 512, such as <c>RS256</c>.</summary>
    public required string SignMethod { get; init; }

    /// <summary>A PEM file with the private key. For HS, a file with the secret.</summary>
    /// <value>Default null: this member verifies tokens, but does not issue them.</value>
    public string? PrivateKeyFile { get; init; }

    /// <summary>The public key in PEM.</summary>
    /// <value>Default null, which derives it from the private key.</value>
    public string? PublicKeyFile { get; init; }

    /// <summary>How long a token is valid.</summary>
    /// <value>Default 5 minutes.</value>
    public TimeSpan TimeToLive { get; init; } = TimeSpan.FromMinutes(5);
}
