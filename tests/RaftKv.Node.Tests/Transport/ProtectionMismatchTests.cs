using RaftKv.Node.Tests.Support;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: docs/operating/security.md. Members that differ in their protection say so, on both sides.</summary>
[Long]
public sealed class ProtectionMismatchTests
{
    private const int LostEvent = 21;
    private const int RefusedEvent = 23;
    private const string Marker = "horse battery staple";

    private static readonly string[] Protections = ["none", "secret", "another secret", "certificates"];

    [Fact]
    public async Task Both_logs_of_every_pair_name_the_mismatch_and_hold_no_secret()
    {
        Requires.Tls();
        using TestAuthority authority = new();
        foreach ((string dialing, string listening) in Protections.SelectMany(one => Protections.Except([one]).Select(other => (one, other))))
        {
            await using TcpMember dialer = Create(1, dialing), listener = Create(2, listening);
            listener.Start();

            dialer.Start((2, listener.Address));

            await Until.True(() => dialer.Log.LinesOf(LostEvent).Length > 0, "the dialer has failed");
            Assert.Matches("same SharedSecret", $"{dialing} to {listening}: {dialer.Log.LinesOf(LostEvent)[0]}");
            await Until.True(() => listener.Log.LinesOf(RefusedEvent).Any(NamesMismatch), $"{listening} names the mismatch with {dialing}");
            Assert.DoesNotMatch(Marker, string.Join('\n', [.. dialer.Log.LinesOf(LostEvent), .. listener.Log.LinesOf(RefusedEvent)]));
        }

        static bool NamesMismatch(string line) => line.Contains("same SharedSecret", StringComparison.Ordinal);

        TcpMember Create(int id, string protection) => protection switch
        {
            "none" => new TcpMember(id),
            "certificates" => new TcpMember(id) { Certificates = new SettableCertificates(authority.Issue(id)) },
            _ => new TcpMember(id) { SharedSecret = $"{protection} {Marker}" },
        };
    }
}
