using System.Net;
using System.Net.Sockets;

namespace RaftKv.Tests.Support;

/// <summary>Skips the running test, with the reason, on a platform that lacks what the test needs.</summary>
internal static class Requires
{
    /// <summary>Whether eng/run-on emulates Windows.</summary>
    public static bool IsWine { get; } = Environment.GetEnvironmentVariable("RAFTKV_EMULATOR") == "windows";

    /// <summary>Whether the tests open the data of every release, as in eng/release.sh (tests/Released/README.md).</summary>
    public static bool ChecksAllReleases { get; } = Environment.GetEnvironmentVariable("RAFTKV_ALL_RELEASES") == "1";

    /// <summary>Skips under Wine only. On Windows, the test runs.</summary>
    public static void NoWine(string reason) => Assert.SkipWhen(IsWine, reason);

    public static void Tls() => NoWine("Wine creates no ECDSA keys and cannot turn off TLS session resumption.");

    public static void BackupEncryption() => NoWine("Wine lacks PBKDF2, which derives the key of encrypted backups.");

    public static void IanaTimeZones() =>
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows needs ICU for IANA time zones, and the tests use invariant globalization.");

    public static void SymbolicLinks() => Assert.SkipWhen(OperatingSystem.IsWindows(), "Symbolic links need a privilege on Windows.");

    /// <summary>The RaftKv.Cli.dll of a release, by default of the last one (tests/Released/README.md).</summary>
    public static string Release(string? commit = null)
    {
        string variable = commit is null ? "RAFTKV_LAST_RELEASE" : $"RAFTKV_RELEASE_{commit.ToUpperInvariant()}";
        string? program = Environment.GetEnvironmentVariable(variable);
        Assert.SkipWhen(string.IsNullOrEmpty(program), $"{variable} does not name the RaftKv.Cli.dll of that release.");
        return program;
    }

    /// <summary>127.0.0.2, which macOS has only if somebody added it.</summary>
    public static IPAddress SecondLoopbackAddress()
    {
        IPAddress address = IPAddress.Parse("127.0.0.2");
        using Socket probe = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            probe.Bind(new IPEndPoint(address, 0));
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressNotAvailable)
        {
            Assert.Skip($"This machine does not have the address {address}.");
        }
        return address;
    }
}
