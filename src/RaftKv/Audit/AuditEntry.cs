namespace RaftKv.Audit;

/// <summary>An action for the audit trail: who requested it, from where, and what it is about.</summary>
/// <param name="sourceInterface">The interface that received the request: <c>console</c>, <c>tool</c> or <c>etcd</c>.</param>
/// <param name="action">The name of the operation, the route or the method.</param>
/// <param name="remoteAddress">The caller's address.</param>
internal sealed class AuditEntry(string sourceInterface, string action, string remoteAddress)
{
    /// <summary>The header with which <c>raftkv</c> marks its calls of the etcd API. Its value is <see cref="OsAccount"/>, URI-escaped.</summary>
    public const string CliOsAccountHeaderName = "raftkv-operator";

    /// <summary>The header with the operation on a job or queue that a call of <c>raftkv</c> is part of. Servers see only its keys.</summary>
    public const string CliCommandHeaderName = "raftkv-command";

    /// <summary>The key in an HTTP request's items for the name of a user who has logged in outside ASP.NET Core's authentication.</summary>
    public static readonly object UserNameHttpItemKey = new();

    /// <summary>The operating system account of this process, as <c>user@host</c>.</summary>
    public static string ProcessOsAccount => $"{Environment.UserName}@{Environment.MachineName}";

    public string SourceInterface => sourceInterface;

    public string Action => action;

    public string RemoteAddress => remoteAddress;

    /// <summary>The authenticated user or the subject of the caller's certificate. Null if the caller is unauthenticated.</summary>
    public string? User { get; init; }

    /// <summary>The operating system account that <c>raftkv</c> reports. The member cannot verify it.</summary>
    public string? OsAccount { get; init; }

    /// <summary>Whether the action is an application's key write, which is too frequent to be logged by default.</summary>
    public bool IsKeyWrite { get; init; }

    public AuditTargetBuilder Target { get; } = new();
}
