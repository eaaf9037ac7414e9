using System.Net;
using Microsoft.Extensions.Logging;

namespace RaftKv.Etcd;

/// <summary>The log messages of the API.</summary>
internal static partial class ApiLog
{
    [LoggerMessage(100, LogLevel.Error, "{method} failed unexpectedly")]
    public static partial void CallFailed(ILogger logger, string method, Exception met);

    [LoggerMessage(106, LogLevel.Warning, "{file} cannot be used, so the certificates that were read before stay in use: {error}")]
    public static partial void CertificatesKept(ILogger logger, string file, string error);

    [LoggerMessage(107, LogLevel.Warning, "The certificate in {file} expired at {end:u}; clients will refuse it until the file is renewed")]
    public static partial void CertificateExpired(ILogger logger, string file, DateTime end);

    [LoggerMessage(108, LogLevel.Warning, "Clients have over {most} connections, so idle or new ones are closed; raise the limit of open files")]
    public static partial void ConnectionsLimited(ILogger logger, int most);

    [LoggerMessage(109, LogLevel.Warning, "Any client that reaches the etcd API can read and change the store. Add users and run "
        + "'etcdctl auth enable', or require client certificates")]
    public static partial void Open(ILogger logger);

    [LoggerMessage(118, LogLevel.Warning, "The etcd API is not served at {address}, because that address is in use. The application continues, "
        + "because its store is InMemory. Give a test that connects to the API a port of its own")]
    public static partial void PortSkipped(ILogger logger, EndPoint address);

    [LoggerMessage(720, LogLevel.Warning, "The store comes from a salvage that may have lost its users, so the etcd API serves anonymous clients "
        + "only on loopback. There, check the users and run 'etcdctl auth enable', or run 'etcdctl auth disable' to serve everyone")]
    public static partial void ClosedAfterSalvage(ILogger logger);

    // These texts match etcd's log exactly, because tools search for them. The details are therefore only in the structured fields.
#pragma warning disable SYSLIB1015
    [LoggerMessage(104, LogLevel.Warning, "apply request took too long")]
    public static partial void SlowRequest(ILogger logger, string took, string expectedDuration, string prefix, string request, long suppressed);

    [LoggerMessage(110, LogLevel.Warning, "request stats")]
    public static partial void SlowCall(ILogger logger, string timeSpent, string remote, string responseType, long suppressed);

    [LoggerMessage(105, LogLevel.Warning, "rejected connection")]
    public static partial void ConnectionRejected(ILogger logger, EndPoint? remoteAddr, string error);
#pragma warning restore SYSLIB1015
}
