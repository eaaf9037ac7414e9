using System.Net.Security;
using System.Security.Authentication;
using RaftKv.Node.Transport;

namespace RaftKv.Cli.Settings;

/// <summary>The versions of TLS and the cipher suites that the flags allow.</summary>
internal sealed record TlsVersionsAndCiphers(SslProtocols Protocols, CipherSuitesPolicy? Suites)
{
    // The TLS 1.3 suites, which are always added. In etcd the flag affects only TLS 1.2, but in .NET a policy without them would disable TLS 1.3.
    private static readonly TlsCipherSuite[] Tls13Suites =
        [TlsCipherSuite.TLS_AES_128_GCM_SHA256, TlsCipherSuite.TLS_AES_256_GCM_SHA384, TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256];

    /// <exception cref="SettingsException">A version or cipher suite is unknown, or the flags contradict each other.</exception>
    public static TlsVersionsAndCiphers FromFlags(FlagValues flags)
    {
        (string minText, string maxText) = (flags.GetText("tls-min-version"), flags.GetText("tls-max-version"));
        (SslProtocols min, SslProtocols max) = (ParseVersion(minText) ?? SslProtocols.Tls12, ParseVersion(maxText) ?? SslProtocols.Tls13);
        if (min > max)
            throw new SettingsException($"min version ({minText}) is greater than max version ({maxText})");
        // On a platform without TLS 1.3, requesting it fails every connection. SslProtocols.None lets the system choose.
        SslProtocols protocols = min == max || OperatingSystem.IsLinux() ? min | max : SslProtocols.None;
        TlsCipherSuite[] suites = [.. flags.GetAllowList("cipher-suites").Select(ParseCipherSuite)];
        if (suites.Length == 0)
            return new TlsVersionsAndCiphers(protocols, null);
        if (min == SslProtocols.Tls13)
            throw new SettingsException("cipher suites cannot be configured when only TLS1.3 is enabled");
        if (OperatingSystem.IsWindows())
            throw new SettingsException("--cipher-suites is not supported on Windows; configure cipher suites for the whole system");
        return new TlsVersionsAndCiphers(protocols, new CipherSuitesPolicy(suites.Union(Tls13Suites)));
    }

    public TlsPolicy CreatePolicy(EtcdCertificateValidator validator) =>
        new()
        {
            Protocols = Protocols,
            CipherSuites = Suites,
            Refuses = validator.GetRejectionReason,
            FindRevoked = validator.FindRevoked,
            RefusesForeignIdentity = validator.FindForeignIdentityError,
        };

    private static SslProtocols? ParseVersion(string text) => text switch
    {
        "" => null,
        "TLS1.2" => SslProtocols.Tls12,
        "TLS1.3" => SslProtocols.Tls13,
        _ => throw new SettingsException($"unexpected TLS version \"{text}\" (must be one of: TLS1.2, TLS1.3)"),
    };

    // Go has aliases without the hash suffix for the two POLY1305 suites.
    private static TlsCipherSuite ParseCipherSuite(string name) =>
        name.StartsWith("TLS_", StringComparison.Ordinal)
        && Enum.TryParse(name.EndsWith("_POLY1305", StringComparison.Ordinal) ? $"{name}_SHA256" : name, out TlsCipherSuite suite)
            ? suite
            : throw new SettingsException($"unexpected TLS cipher suite \"{name}\"");
}
