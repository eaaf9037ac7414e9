namespace RaftKv.Hosting.Tests.Logins;

/// <summary>How a replica reaches the cluster.</summary>
public enum Link
{
    OwnPort,
    HttpPort,
    Client,
}
