/*
 * A router that forwards IPv4 packets between TUN devices, and gives each link a delay, a bandwidth and packet loss.
 * The kernel's TCP therefore behaves as it does on a real link. netem would do the same, but many kernels lack it.
 *
 * Usage: router COMMANDS REPLIES
 *
 * Both arguments are FIFOs. Host N has the address 10.77.N.1. Each command is one line, and its reply is one number.
 * A command applies to the packets from host A to host B:
 *
 *   attach A                       opens the device "wan" of a new host; host 0 is the router's own namespace
 *   shape A B DELAY_MS MBIT LOSS   MBIT 0 is unlimited, and LOSS is a probability
 *   cut A B CHANGE                 adds CHANGE to the number of cuts; a link with any cuts drops all packets
 *   forget A B ON                  1 drops all further packets of the TCP connections that are open now; 0 ends that
 *   count A B                      returns the number of TCP payload bytes that were forwarded
 */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

enum {
  MAX_HOSTS = 256,
  MTU = 1500,
  PORTS = 65536,
  /* An uplink buffers the packets that it can transmit in this time, and drops the rest. */
  BUFFER_MS = 50,
  /* Packets may be this late, so that one wakeup delivers many of them on a fast link. */
  TIMER_SLACK_NS = 100000,
  PACKETS_PER_READ = 64,
  IDLE_WAIT_MS = 999,
};

struct packet {
  struct packet *next;
  double due_ms;
  ssize_t length;
  union {
    struct iphdr ip;
    unsigned char bytes[MTU];
  };
};

/* One direction between two hosts. */
struct link {
  double delay_ms, mbit, loss;
  int cuts;
  /* For each source port, the destination port of its last SYN since "forget". NULL: nothing is forgotten. */
  uint16_t *opened;
  long long payload_bytes;
  struct packet *first, *last;
  int to;
  struct link *next_active;
};

static struct link links[MAX_HOSTS][MAX_HOSTS];
/* The list of the links that have packets in flight. */
static struct link *active;
static struct pollfd inputs[1 + MAX_HOSTS];
static struct pollfd *const commands = &inputs[0];
static struct pollfd *const devices = &inputs[1];
static int hosts;
/* When each host's uplink is free again. Host 0 stands for many clients, so it has one uplink per destination. */
static double server_busy_until_ms[MAX_HOSTS], client_busy_until_ms[MAX_HOSTS];

static double now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1e3 + now.tv_nsec / 1e6;
}

static int must_open(const char *path, int flags) {
  int fd = open(path, flags);
  if (fd < 0) err(1, "cannot open %s", path);
  return fd;
}

static void attach(int host) {
  if (host > 0) {
    char path[64];
    snprintf(path, sizeof path, "/run/netns/sundial%d", host);
    int namespace = must_open(path, O_RDONLY);
    if (setns(namespace, CLONE_NEWNET) != 0) err(1, "cannot enter %s", path);
    close(namespace);
  }
  struct ifreq request = {.ifr_name = "wan", .ifr_flags = IFF_TUN | IFF_NO_PI};
  devices[host] = (struct pollfd){.fd = must_open("/dev/net/tun", O_RDWR | O_NONBLOCK), .events = POLLIN};
  if (ioctl(devices[host].fd, TUNSETIFF, &request) != 0) err(1, "cannot create the device of host %d", host);
  hosts = host + 1;
}

static long long execute(const char *line) {
  char name[16] = "";
  unsigned from = 0, to = 0;
  double values[3] = {0};
  sscanf(line, "%15s %u %u %lf %lf %lf", name, &from, &to, &values[0], &values[1], &values[2]);
  if (from >= MAX_HOSTS || to >= MAX_HOSTS) errx(1, "at most %d hosts are supported", MAX_HOSTS);
  struct link *link = &links[from][to];
  if (strcmp(name, "count") == 0) return link->payload_bytes;
  if (strcmp(name, "attach") == 0) {
    attach(from);
  } else if (strcmp(name, "shape") == 0) {
    link->delay_ms = values[0];
    link->mbit = values[1];
    link->loss = values[2];
  } else if (strcmp(name, "cut") == 0) {
    link->cuts += values[0];
  } else if (strcmp(name, "forget") == 0) {
    free(link->opened);
    link->opened = values[0] != 0 ? calloc(PORTS, sizeof *link->opened) : NULL;
  } else {
    errx(1, "unknown command: %s", line);
  }
  return 0;
}

/* Acts as a stateful firewall, which passes a connection only if it has seen the connection's SYN. */
static bool passes_firewall(struct link *link, const struct link *reverse, const struct tcphdr *tcp) {
  if (link->opened == NULL || reverse->opened == NULL) return true;
  if (tcp->syn && !tcp->ack) link->opened[tcp->source] = tcp->dest;
  return link->opened[tcp->source] == tcp->dest || reverse->opened[tcp->dest] == tcp->source;
}

/* Returns false if the packet is dropped. */
static bool enqueue(int from, struct packet *packet) {
  int to = ntohl(packet->ip.daddr) >> 8 & 0xff;
  if (packet->ip.version != 4 || to >= hosts) return false;
  struct link *link = &links[from][to];
  double now = now_ms();
  double *busy_until_ms = from == 0 ? &client_busy_until_ms[to] : &server_busy_until_ms[from];
  double sent_ms = link->mbit > 0 && *busy_until_ms > now ? *busy_until_ms : now;
  if (link->cuts > 0 || sent_ms > now + BUFFER_MS || drand48() < link->loss) return false;
  if (packet->ip.protocol == IPPROTO_TCP) {
    struct tcphdr tcp;
    memcpy(&tcp, packet->bytes + 4 * packet->ip.ihl, sizeof tcp);
    if (!passes_firewall(link, &links[to][from], &tcp)) return false;
    link->payload_bytes += packet->length - 4 * (packet->ip.ihl + tcp.doff);
  }
  if (link->mbit > 0) {
    sent_ms += packet->length * 8 / (link->mbit * 1e3);
    *busy_until_ms = sent_ms;
  }
  packet->due_ms = sent_ms + link->delay_ms;
  packet->next = NULL;
  if (link->first == NULL) {
    link->first = packet;
    link->to = to;
    link->next_active = active;
    active = link;
  } else {
    link->last->next = packet;
  }
  link->last = packet;
  return true;
}

static void receive(int from) {
  for (int i = 0; i < PACKETS_PER_READ; i++) {
    struct packet *packet = malloc(sizeof *packet);
    if (packet == NULL) err(1, "cannot allocate a packet");
    packet->length = read(devices[from].fd, packet->bytes, MTU);
    bool is_drained = packet->length <= 0;
    if (is_drained || !enqueue(from, packet)) free(packet);
    if (is_drained) return;
  }
}

/* Delivers the packets that are due, and returns when the next packet is due. */
static double deliver(void) {
  double now = now_ms();
  double next_ms = now + IDLE_WAIT_MS;
  for (struct link **entry = &active; *entry != NULL;) {
    struct link *link = *entry;
    while (link->first != NULL && link->first->due_ms <= now) {
      struct packet *packet = link->first;
      link->first = packet->next;
      if (write(devices[link->to].fd, packet->bytes, packet->length) < 0) warn("cannot deliver to host %d", link->to);
      free(packet);
    }
    if (link->first == NULL) {
      *entry = link->next_active;
    } else {
      if (link->first->due_ms < next_ms) next_ms = link->first->due_ms;
      entry = &link->next_active;
    }
  }
  return next_ms;
}

int main(int argc, char **argv) {
  if (argc != 3) errx(2, "usage: router COMMANDS REPLIES");
  *commands = (struct pollfd){.fd = must_open(argv[1], O_RDONLY), .events = POLLIN};
  int replies = must_open(argv[2], O_WRONLY);
  prctl(PR_SET_TIMERSLACK, TIMER_SLACK_NS);
  /* A real link does not slow down when its hosts are busy. Without root, this call has no effect. */
  setpriority(PRIO_PROCESS, 0, -10);
  for (;;) {
    double next_ms = deliver();
    double wait_ms = next_ms - now_ms();
    struct timespec wait = {.tv_nsec = wait_ms > 0 ? wait_ms * 1e6 : 0};
    if (ppoll(inputs, 1 + hosts, &wait, NULL) <= 0) continue;
    for (int host = 0; host < hosts; host++) {
      if (devices[host].revents != 0) receive(host);
    }
    if (commands->revents != 0) {
      /* The caller waits for each reply, so one read returns one command. */
      char line[256] = "";
      if (read(commands->fd, line, sizeof line - 1) <= 0) return 0;
      dprintf(replies, "%lld\n", execute(line));
    }
  }
}
