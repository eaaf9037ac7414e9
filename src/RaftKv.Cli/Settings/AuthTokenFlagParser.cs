using RaftKv.Etcd;
using RaftKv.Etcd.Users;

namespace RaftKv.Cli.Settings;

/// <summary>Reads <c>--auth-token</c>: simple, or jwt and its options after commas.</summary>
internal static class AuthTokenFlagParser
{
    private static readonly string[] KnownOptions = ["sign-method", "priv-key", "pub-key", "ttl"];

    /// <returns>The options; null for simple tokens.</returns>
    public static JwtOptions? Parse(string text)
    {
        // The messages do not quote the text, because users mistake this flag for a token or paste a key into it.
        string[] parts = text.Split(',');
        if (parts is ["simple" or ""])
            return null;
        if (parts[0] != "jwt")
            throw new SettingsException("unknown token provider: --auth-token must be simple or jwt");
        Dictionary<string, string> options = [];
        foreach (string[] option in parts.Skip(1).Select(part => part.Split('=', 2)))
        {
            if (option.Length < 2 || !KnownOptions.Contains(option[0]))
                throw new SettingsException($"--auth-token has an unknown option; the options are {string.Join(", ", KnownOptions)}");
            if (!options.TryAdd(option[0], option[1]))
                throw new SettingsException($"--auth-token has the option {option[0]} twice; remove one");
        }
        JwtOptions jwt = new()
        {
            SignMethod = options.GetValueOrDefault("sign-method") is { Length: 5 } method
                ? method
                : throw new SettingsException("--auth-token=jwt needs a sign-method, such as RS256"),
            PrivateKeyFile = options.GetValueOrDefault("priv-key"),
            PublicKeyFile = options.GetValueOrDefault("pub-key"),
            TimeToLive = GoFlagParser.ParseDuration(options.GetValueOrDefault("ttl") is { Length: > 0 } ttl ? ttl : "5m")
                ?? throw new SettingsException($"--auth-token has the ttl \"{options["ttl"]}\", which is not a duration; use a value such as 5m"),
        };
        return TokenSettingsValidator.FindError(jwt) is { } error ? throw new SettingsException($"--auth-token: {error}") : jwt;
    }
}
