using System.Security.Cryptography;
using Microsoft.Extensions.Options;

namespace RaftKv.Etcd.Users;

/// <summary>Refuses token settings with which anyone, or nobody, could log in.</summary>
internal sealed class TokenSettingsValidator : IValidateOptions<EtcdApiOptions>
{
    public ValidateOptionsResult Validate(string? name, EtcdApiOptions options) => options switch
    {
        { Jwt: { } jwt } when FindError(jwt) is { } error => ValidateOptionsResult.Fail($"EtcdApiOptions.Jwt: {error}."),
        { Jwt: null, TokenTime.Ticks: <= 0 } => ValidateOptionsResult.Fail("EtcdApiOptions.TokenTime must be positive, or nobody could log in."),
        _ => ValidateOptionsResult.Success,
    };

    public static string? FindError(JwtOptions options)
    {
        // A token's expiry is rounded down to whole seconds.
        if (options.TimeToLive < TimeSpan.FromSeconds(1))
            return "the ttl must be at least 1s, or tokens would expire as they are issued";
        try
        {
            _ = new JwtSigner(options);
            return null;
        }
        catch (Exception e) when (e is CryptographicException or IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }
}
