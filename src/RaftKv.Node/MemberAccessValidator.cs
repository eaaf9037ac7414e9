using System.Net;

namespace RaftKv.Node;

/// <summary>Decides from a node's options whether a client without credentials could act as a member.</summary>
internal static class MemberAccessValidator
{
    private static readonly IPEndPoint AllInterfaces = new(IPAddress.Any, 0);

    /// <summary>Returns why a node must not start with these options, or null if it may.</summary>
    public static string? FindError(RaftNodeOptions options)
    {
        if (options.OpenTransport is not null)
        {
            return options.SharedSecret is null && options.Certificates is null
                ? null
                : "OpenTransport cannot be combined with SharedSecret or certificates, because they would not protect its traffic. Implement "
                    + "IConnectionProvider and set Connections instead, or leave them out if the transport authenticates and encrypts.";
        }
        if (options.AllowsUnauthenticatedMembers || FindOpenEndpoint(options) is not { } openEndpoint)
            return null;
        const string Risk = "any client on the network could join and receive all data";
        const string AllowRisk = "set AllowsUnauthenticatedMembers";
        const string GenerateSecret = "Generate a secret with 'openssl rand -hex 32', and give it to all members.";
        if (IsPlaceholder(options.SharedSecret))
        {
            return $"SharedSecret looks like a placeholder, and {openEndpoint}, so {Risk}. Check that the variable was expanded. {GenerateSecret} "
                + $"While a running cluster rotates away from the placeholder, {AllowRisk}.";
        }
        if (options.SharedSecret is not null)
        {
            return $"PreviousSharedSecret looks like a placeholder, and {openEndpoint}, so {Risk}. Remove it, or {AllowRisk} until all members "
                + "have the new secret.";
        }
        string remedy = options.Certificates is null
            ? "set SharedSecret or certificates"
            : "set SharedSecret, or use certificates that require TLS there and do not trust anybody";
        return $"{openEndpoint}, so {Risk}: {remedy}. {GenerateSecret} If something else authenticates the members, such as a service mesh, "
            + $"{AllowRisk}.";
    }

    /// <summary>Describes the first endpoint at which other machines need no credentials, as a clause. Returns null if there is none.</summary>
    public static string? FindOpenEndpoint(RaftNodeOptions options)
    {
        // Both secrets admit a member, so the weaker one decides.
        if (options.SharedSecret is not null && !IsPlaceholder(options.SharedSecret) && !IsPlaceholder(options.PreviousSharedSecret))
            return null;
        return EndpointsBeyondLoopback(options)
            .Where(endpoint => options.Certificates is not { TrustsAnybody: false } certificates || !certificates.RequiresTlsAt(endpoint.Address))
            .Select(static endpoint => endpoint.Description).FirstOrDefault();
    }

    private static IEnumerable<(string Description, IPEndPoint Address)> EndpointsBeyondLoopback(RaftNodeOptions options)
    {
        if (options.Connections is not null)
            yield return ("Connections or UseHttpPort accepts members from anywhere", AllInterfaces);
        // A socket that is not bound yet would listen on all interfaces.
        EndPoint? socketAddress = options.ListenSocket is { SafeHandle.IsClosed: false } socket ? socket.LocalEndPoint ?? AllInterfaces : null;
        (string Option, EndPoint? Address)[] listeners =
        [
            (nameof(options.Listen), options.Listen), (nameof(options.ListenSocket), socketAddress),
            .. (options.AlsoListen ?? []).Select(static address => (nameof(options.AlsoListen), (EndPoint?)address)),
        ];
        foreach ((string option, EndPoint? address) in listeners)
        {
            if (address is IPEndPoint ipAddress && !IPAddress.IsLoopback(ipAddress.Address))
                yield return ($"{option} is {ipAddress}, which is not a loopback address", ipAddress);
        }
        // The node trusts whatever responds at these addresses, wherever it listens itself.
        if (options.UsesDiscovery && options.ParsedPeers is { AreAllLoopback: false })
            yield return ("Peers is not limited to loopback addresses", AllInterfaces);
    }

    private static bool IsPlaceholder(string? secret) => secret is not null && PlaceholderSecretDetector.IsGuessable(secret);
}
