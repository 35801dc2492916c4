/*
 * Puts and gets keys of a Sundial cluster, with nothing but idl/kv.x and Remote Tea (Debian: remotetea).
 *
 *     jrpcgen -noserver kv.x
 *     javac -cp /usr/share/java/oncrpc.jar ./*.java
 *     java -cp /usr/share/java/oncrpc.jar:. KvExample localhost:9001,localhost:9002 put mykey "Hello World"
 *     java -cp /usr/share/java/oncrpc.jar:. KvExample localhost:9001,localhost:9002 get mykey
 *
 * Exit code: 0 done, 1 no such key, 2 wrong usage, 3 failed. A write that has failed was not carried out, unless
 * the message says that it may have been.
 */
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.InetAddress;
import java.security.SecureRandom;
import java.util.function.ToIntFunction;
import org.acplt.oncrpc.OncRpcAuthenticationException;
import org.acplt.oncrpc.OncRpcException;
import org.acplt.oncrpc.OncRpcProtocols;

public final class KvExample {
    private static final int NOT_FOUND = 1, WRONG_USAGE = 2, FAILED = 3;
    private static final int ROUNDS = 5, PAUSE_MS = 200, TIMEOUT_MS = 5000;

    private interface Call<Res> {
        Res on(kvClient client) throws OncRpcException, IOException;
    }

    private final String[] servers;
    /** A try may have been carried out, so a refusal of a later one proves nothing. */
    private boolean isUnsure;

    private KvExample(String[] servers) {
        this.servers = servers;
    }

    private int fail(String why) {
        if (isUnsure) System.err.println("an earlier try may have been carried out");
        System.err.println(why);
        return FAILED;
    }

    /**
     * Asks one server after the other. A write is sent again as it was, with its session and sequence, and so is
     * carried out once.
     */
    private <Res> Res call(boolean isWrite, Call<Res> call, ToIntFunction<Res> statusOf) throws InterruptedException {
        for (int tries = 0; tries < ROUNDS * servers.length; tries++) {
            if (tries > 0 && tries % servers.length == 0) Thread.sleep(PAUSE_MS);
            String server = servers[tries % servers.length];
            kvClient client = null;
            try {
                client = connect(server);
                Res res = call.on(client);
                int status = statusOf.applyAsInt(res);
                if (status == kv_status.KV_UNCERTAIN) isUnsure = true;
                else if (status != kv_status.KV_BUSY && status != kv_status.KV_UNAVAILABLE) return res;
            } catch (OncRpcAuthenticationException denial) {
                // A denial is a reply: the call was not carried out, and would be denied again.
                System.exit(fail("denied: no right to this call, or the server wants a certificate"));
            } catch (OncRpcException | IOException error) {
                isUnsure |= isWrite && client != null;
                System.err.println(server + ": " + error.getMessage());
            } finally {
                close(client);
            }
        }
        System.exit(fail("no server takes the call"));
        return null;
    }

    private static kvClient connect(String server) throws OncRpcException, IOException {
        int colon = server.lastIndexOf(':');
        InetAddress host = InetAddress.getByName(server.substring(0, colon));
        kvClient client = new kvClient(host, Integer.parseInt(server.substring(colon + 1)), OncRpcProtocols.ONCRPC_TCP);
        client.getClient().setTimeout(TIMEOUT_MS);
        return client;
    }

    private static void close(kvClient client) {
        try {
            if (client != null) client.close();
        } catch (OncRpcException error) {
            // The call has its outcome already.
        }
    }

    private int put(String key, String value) throws InterruptedException {
        kv_put_args args = new kv_put_args();
        // A program that writes more keeps its session, and counts the sequence up.
        args.session = new kv_session(new byte[kv.KV_SESSION_SIZE]);
        new SecureRandom().nextBytes(args.session.value);
        args.sequence = 1;
        args.key = new kv_key(key.getBytes(UTF_8));
        args.value = new kv_value(value.getBytes(UTF_8));
        args.condition = new kv_condition();
        args.condition.when = kv_when.KV_ALWAYS;
        kv_put_result result = call(true, client -> client.KV_PUT_1(args), res -> res.result.status).result;
        if (result.status != kv_status.KV_OK) return fail(result.message);
        System.out.println("revision " + result.ok.revision.value);
        return 0;
    }

    private int get(String key) throws InterruptedException {
        kv_get_args args = new kv_get_args();
        args.key = new kv_key(key.getBytes(UTF_8));
        args.revision = new kv_revision(0);
        args.consistency = kv_consistency.KV_LINEARIZABLE;
        kv_get_result result = call(false, client -> client.KV_GET_1(args), res -> res.result.status).result;
        if (result.status == kv_status.KV_NOT_FOUND) return NOT_FOUND;
        if (result.status != kv_status.KV_OK) return fail(result.message);
        System.out.println(new String(result.pair.value.value, UTF_8));
        return 0;
    }

    public static void main(String[] args) throws InterruptedException {
        if (args.length >= 3 && args[0].matches("[^,]+:\\d{1,5}(,[^,]+:\\d{1,5})*")) {
            KvExample example = new KvExample(args[0].split(","));
            if (args[1].equals("put") && args.length == 4) System.exit(example.put(args[2], args[3]));
            if (args[1].equals("get") && args.length == 3) System.exit(example.get(args[2]));
        }
        System.err.println("usage: KvExample host:port,... put key value | get key");
        System.exit(WRONG_USAGE);
    }
}
